// @nftstorage/ipfs-cluster against the REST API. Arguments: its URL, user and password, and the URL of the IPFS daemon's RPC.
import { Cluster } from '@nftstorage/ipfs-cluster'
import { expect, until } from './use.js'

const [url, login, kubo] = process.argv.slice(2)
const headers = { Authorization: `Basic ${Buffer.from(login).toString('base64')}` }
const cluster = new Cluster(url, { headers })
const lost = 'bafkreigaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa'
const statusOf = async (cid) => Object.values((await cluster.status(cid)).peerMap)[0].status

await expect('version', async () => /^1\.\d+\.\d+$/.test(await cluster.version()), true)
const info = await cluster.info()
await expect('info', () => [info.id.length > 40, info.clusterPeers.length, info.ipfs.id.length > 40, info.error], [true, 1, true, ''])
await expect('peerList', async () => (await cluster.peerList()).map(({ id }) => id === info.id), [true])
await expect('metricNames', async () => (await cluster.metricNames()).includes('freespace'), true)
await expect('a wrong password', () => new Cluster(url).version(), '401: Unauthorized')

// Adding
const foo = new File(['foo'], 'foo.txt')
const cid = 'bafkreibme22gw2h7y2h7tg2fhqotaqjucnbc24deqo72b6mkl2egezxhvy'
const added = async (promise) => { const { name, cid, size } = await promise; return [name, cid, size] }
await expect('add', () => added(cluster.add(foo)), ['foo.txt', cid, 3])
await expect('add a blob', () => added(cluster.add(new Blob(['foo']))), ['blob', cid, 3])
await expect('add with a CID of version 0', () => added(cluster.add(foo, { cidVersion: 0, rawLeaves: false })),
  ['foo.txt', 'QmcJw6x4bQr7oFnVnF6i8SLcJvhXjaxWvj54FYXmZ4Ct6p', 11])
await expect('add as a stream', () => added(cluster.add(foo, { streamChannels: true })), ['foo.txt', cid, 3])
await expect('add with options of the pin', async () => {
  const expireAt = new Date(Date.now() + 3_600_000)
  await cluster.add(new File(['bar'], 'bar.txt'), {
    name: 'a bar', metadata: { purpose: 'test', 'other key': 'é' }, replicationFactorMin: 1, replicationFactorMax: 1, expireAt,
    local: true, chunker: 'size-1000', layout: 'balanced', hashFun: 'sha2-256', userAllocations: [info.id]
  })
  const pin = await cluster.allocation('bafkreih43yvs5w5fnp2aqya7w4q75g24gogrb3sct2qe7lsvcg3i7p4pxe')
  return [pin.name, pin.metadata, pin.replicationFactorMin, pin.replicationFactorMax, Math.abs(pin.expireAt - expireAt) < 1000]
}, ['a bar', { 'other key': 'é', purpose: 'test' }, 1, 1, true])
await expect('add with a wrong option', () => cluster.add(foo, { chunker: 'nothing' }), '400: Bad Request')
await expect('add no file', () => cluster.add('foo'), 'invalid file')
const files = [new File(['foo'], 'foo.txt'), new File(['bar'], 'deep/bar.txt')]
await expect('addDirectory', async () => (await cluster.addDirectory(files, { name: 'site' })).map(({ name }) => name),
  ['foo.txt', 'deep/bar.txt', 'deep', ''])
const large = new Blob([Buffer.alloc(5_000_000, 'large')])
await expect('add a large file', async () => (await cluster.add(large)).size > 5_000_000, true)
const form = new FormData()
form.append('file', new Blob(['in a CAR file']))
const { Hash: root } = await (await fetch(`${kubo}/api/v0/add?cid-version=1`, { method: 'POST', body: form })).json()
const car = await (await fetch(`${kubo}/api/v0/dag/export?arg=${root}`, { method: 'POST' })).blob()
await expect('addCAR', async () => (await cluster.addCAR(car, { name: 'car' })).cid, root)
await expect('addCAR of no CAR file', () => cluster.addCAR(new Blob(['nothing'])), '400: Bad Request')

// Pins
await expect('status', () => until(() => statusOf(cid), 'pinned'), 'pinned')
await expect('status with options', async () => {
  const { cid: found, name, peerMap } = await cluster.status(cid, { local: true })
  const { peerName, ipfsPeerId, timestamp, error } = peerMap[info.id]
  return [found, name, peerName.length > 0, ipfsPeerId === info.ipfs.id, timestamp.getTime() > 1_000_000_000_000, error]
}, [cid, '', true, true, true, ''])
await expect('pin', async () => {
  const pin = await cluster.pin(lost, { name: 'lost', metadata: { a: 'b' }, origins: ['/ip4/127.0.0.1/tcp/1/p2p/' + info.ipfs.id] })
  return [pin.cid, pin.name, pin.metadata, pin.type, pin.allocations, pin.maxDepth, pin.reference, pin.mode]
}, [lost, 'lost', { a: 'b' }, 'pin', [], -1, null, 'recursive'])
await expect('pin a path', async () => (await cluster.pin(`/ipfs/${cid}`, { pinUpdate: undefined, mode: 'recursive' })).cid, cid)
await expect('pin no CID', () => cluster.pin('nothing'), '400: Bad Request')
await expect('statusAll', async () => (await cluster.statusAll()).length, 7)
await expect('statusAll of some statuses', async () => {
  await until(() => statusOf(lost), 'pinning')
  return (await cluster.statusAll({ filter: ['pinning', 'pin_error'] })).map(({ cid }) => cid)
}, [lost])
await expect('statusAll that finds nothing', () => cluster.statusAll({ filter: ['unpin_error'] }), 'Missing response body')
await expect('statusAll of some CIDs', async () => (await cluster.statusAll({ cids: [cid, lost], local: true })).length, 2)
await expect('allocation', async () => (await cluster.allocation(cid)).cid, cid)
await expect('recover', async () => (await cluster.recover(cid)).cid, cid)
await expect('recover here', async () => Object.keys((await cluster.recover(lost, { local: true })).peerMap).length, 1)
await expect('unpin', async () => (await cluster.unpin(lost)).cid, lost)
await expect('unpin a path', async () => (await cluster.unpin(`/ipfs/${cid}`)).cid, cid)
await expect('unpin of no pin', () => cluster.unpin(lost), '404: Not Found')
await expect('allocation of no pin', () => cluster.allocation(lost), '404: Not Found')
await expect('status of no pin', () => until(() => statusOf(lost), 'unpinned'), 'unpinned')
await expect('a cancelled request', () => cluster.statusAll({ signal: AbortSignal.abort() }), 'This operation was aborted')
process.exit()
