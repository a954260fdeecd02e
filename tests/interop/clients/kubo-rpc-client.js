// kubo-rpc-client, or its predecessor ipfs-http-client, against an RPC of Kubo.
// Arguments: the package, the RPC's URL, the multiaddress of another daemon, and a folder for files.
// Without the multiaddress, it ends after the calls that an embedded node has.
import { createServer } from 'node:http'
import { mkdir, writeFile } from 'node:fs/promises'
import { all, bytes, use } from './use.js'

const [client, url, other, folder] = process.argv.slice(2)
const { CID, create, globSource, urlSource } = await import(client)
const ipfs = create({ url })
const encode = (text) => new TextEncoder().encode(text)
const first = async (source) => (await all(source))[0]
const listed = async (source) => (await all(source)).map(({ path, cid, size }) => `${path} ${cid} ${size}`)
const pins = async (options) =>
  (await all(ipfs.pin.ls(options))).map(({ cid, type, name }) => `${cid} ${type} ${name ?? ''}`.trim()).sort()

// Adding
const large = Buffer.alloc(3_000_000, 'large')
async function * pieces () {
  for (let at = 0; at < large.length; at += 100_000) yield large.subarray(at, at + 100_000)
}
await use('add text', () => ipfs.add('hello'))
await use('add bytes', () => ipfs.add(encode('bytes')))
await use('add a blob', () => ipfs.add(new Blob(['blob'])))
await use('add a file with a path', () => ipfs.add({ path: 'notes.txt', content: 'notes' }))
await use('add a file in a folder', () => ipfs.add({ path: 'a/b/notes.txt', content: 'notes' }))
await use('add a stream', () => ipfs.add(pieces()))
await use('add with mode and mtime', () =>
  ipfs.add({ path: 'old', content: 'old', mode: 0o640, mtime: { secs: 1_700_000_000, nsecs: 5 } }))
await use('add with a date', () => ipfs.add({ path: 'dated', content: 'dated', mtime: new Date(1_600_000_000_000) }))
for (const options of [
  { cidVersion: 1 }, { cidVersion: 1, hashAlg: 'blake2b-256' }, { rawLeaves: true }, { trickle: true }, { onlyHash: true },
  { wrapWithDirectory: true }, { chunker: 'size-1000' }, { chunker: 'rabin-1000-2000-4000' }, { pin: false }, { inline: true },
  { preserveMode: true }, { hashAlg: 'nothing' }, { chunker: 'nothing' }, { cidVersion: 7 }
]) {
  await use(`add with ${JSON.stringify(options)}`, () => ipfs.add({ path: 'x', content: large.subarray(0, 10_000) }, options))
}
await use('add with progress', async () => {
  let last = 0
  const { cid } = await ipfs.add(pieces(), { progress: (sent) => { last = sent } })
  return `${cid} ${last}`
})
await use('add several files', () => listed(ipfs.addAll([
  { path: 'site/index.html', content: '<p>' }, { path: 'site/é +%.txt', content: 'text' }, { path: 'site/empty' }, { path: 'alone', content: '1' }
])))
await use('add several files, wrapped', () => listed(ipfs.addAll([
  { path: 'one', content: '1' }, { path: 'two', content: '2' }
], { wrapWithDirectory: true, cidVersion: 1 })))
process.chdir(folder)
await mkdir('glob/deep', { recursive: true })
await writeFile('glob/deep/file', 'deep')
await writeFile('glob/.hidden', 'hidden')
await use('add a folder', () => listed(ipfs.addAll(globSource('glob', '**/*'))))
await use('add a folder with hidden files', () => listed(ipfs.addAll(globSource('glob', '**/*', { hidden: true }))))
const server = createServer((_, response) => response.end('from a URL')).listen(0, '127.0.0.1')
await new Promise((resolve) => server.once('listening', resolve))
await use('add a URL', () => ipfs.add(urlSource(`http://127.0.0.1:${server.address().port}/page.html`)))
server.close()
await use('add a source that fails', () => ipfs.add((async function * () { yield encode('x'); throw new Error('broken source') })()))
await use('add nothing', () => listed(ipfs.addAll([])))

// Reading
const site = (await all(ipfs.addAll([
  { path: 'site/index.html', content: '<p>' }, { path: 'site/deep/large', content: large }
]))).at(-1).cid
const hello = CID.parse('QmWfVY9y3xjsixTgbd9AorQxH7VtMpzfx2HaWtsoUYecaX')
const lost = CID.parse('bafkreigaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa')
await use('cat', async () => `${await bytes(ipfs.cat(hello))}`)
await use('cat a path', async () => (await bytes(ipfs.cat(`${site}/deep/large`))).equals(large))
await use('cat a part', async () => `${await bytes(ipfs.cat(`/ipfs/${site}/deep/large`, { offset: 1_000_001, length: 9 }))}`)
await use('cat a folder', () => bytes(ipfs.cat(site)))
await use('cat a missing path', () => bytes(ipfs.cat(`${site}/nothing`)))
await use('cat what nobody has', () => bytes(ipfs.cat(lost, { timeout: 300 })))
await use('get', async () => (await bytes(ipfs.get(site))).length)
await use('get an archive', async () => (await bytes(ipfs.get(site, { archive: true, compress: true, compressionLevel: 9 }))).subarray(0, 2))
await use('ls', () => all(ipfs.ls(site)))
await use('ls a file', () => all(ipfs.ls(hello)))
await use('ls a missing path', () => all(ipfs.ls(`${site}/nothing`)))
await use('refs', () => all(ipfs.refs(site, { recursive: true, maxDepth: 2 })))
await use('refs with edges', () => all(ipfs.refs([site, hello], { format: '<src> -> <dst>' })))
await use('refs.local', async () => (await all(ipfs.refs.local())).length > 20)
await use('resolve', () => ipfs.resolve(`/ipfs/${site}/deep/large`))

// Pins
await use('pins of adds', async () => {
  const found = await pins({ type: 'recursive' })
  return [site, hello].map((cid) => found.includes(`${cid} recursive`))
})
for (const { cid } of await all(ipfs.pin.ls({ type: 'recursive' }))) await ipfs.pin.rm(cid)
await use('pin.ls of nothing', () => pins({ type: 'recursive' }))
await use('pin.add', () => ipfs.pin.add(hello))
await use('pin.add with a name', () => ipfs.pin.add(site, { name: 'site' }))
await use('pin.add a path', () => ipfs.pin.add(`/ipfs/${site}/index.html`, { recursive: false }))
await use('pin.add of several', () => all(ipfs.pin.addAll([hello, { path: `${site}/deep`, name: 'deep' }])))
await use('pin.add of no CID', () => ipfs.pin.add('nothing'))
await use('pin.add of a missing path', () => ipfs.pin.add(`${site}/nothing`))
await use('pin.ls recursive', () => pins({ type: 'recursive' }))
await use('pin.ls direct', () => pins({ type: 'direct' }))
await use('pin.ls with names', () => pins({ type: 'recursive', names: true }))
await use('pin.ls by name', () => pins({ name: 'sit' }))
await use('pin.ls of paths', () => pins({ paths: [hello, `${site}/deep`] }))
await use('pin.ls of what is not pinned', () => pins({ paths: lost }))
await use('pin.ls of a wrong type', () => pins({ type: 'nothing' }))
await use('pin.add of a pin again', () => ipfs.pin.add(hello))
const { cid: fresh } = await ipfs.add('fresh', { pin: false })
await use('pin.update', () => ipfs.pin.update(hello, fresh))
await use('pin.update and keep', () => ipfs.pin.update(fresh, hello, { unpin: false }))
await use('pin.update to another pin', () => ipfs.pin.update(fresh, site))
// Through a cluster the update succeeded, so this pin is already gone.
await ipfs.pin.rm(fresh).catch(() => {})
await use('pin.update of no pin', () => ipfs.pin.update(lost, hello))
await use('pin.rm', () => ipfs.pin.rm(hello))
await use('pin.rm of no pin', () => ipfs.pin.rm(hello))
await use('pin.rm of several', () => all(ipfs.pin.rmAll([site])))
await use('pin.ls at the end', () => pins({ type: 'recursive' }))

// Blocks and objects
await use('block.put', () => ipfs.block.put(encode('block')))
await use('block.put, pinned', () => ipfs.block.put(encode('pinned block'), { pin: true, format: 'raw', mhtype: 'sha2-512' }))
const block = await ipfs.block.put(encode('block'), { format: 'raw' })
await use('block.get', async () => `${Buffer.from(await ipfs.block.get(block))}`)
await use('block.stat', () => ipfs.block.stat(block))
await use('block.rm', async () => (await all(ipfs.block.rm([block]))).map(({ cid, error }) => `${cid} ${error ?? ''}`))
await use('block.rm of no block', async () => (await all(ipfs.block.rm(block))).map(({ cid, error }) => `${cid} ${error ?? ''}`))
await use('block.rm, forced', async () => all(ipfs.block.rm(block, { force: true })))
const node = { list: [1, 2.5, null], link: hello, bytes: encode('b') }
for (const options of [
  {}, { storeCodec: 'dag-json' }, { storeCodec: 'dag-cbor', hashAlg: 'sha2-512', pin: true }, { storeCodec: 'nothing' }
]) {
  await use(`dag.put with ${JSON.stringify(options)}`, () => ipfs.dag.put(node, options))
}
const object = await ipfs.dag.put(node)
await use('dag.get', () => ipfs.dag.get(object))
await use('dag.get a path', () => ipfs.dag.get(object, { path: 'list/1' }))
await use('dag.get a missing path', () => ipfs.dag.get(object, { path: 'nothing' }))
await use('dag.get of a folder', () => ipfs.dag.get(site))
await use('dag.resolve', () => ipfs.dag.resolve(object, { path: 'list/1' }))
const car = await bytes(ipfs.dag.export(site))
await use('dag.export', () => car.length)
await use('dag.import', () => all(ipfs.dag.import([car])))
await use('dag.import without pins', () => all(ipfs.dag.import([car], { pinRoots: false })))
await use('dag.import of no archive', () => all(ipfs.dag.import([encode('nothing')])))
await use('pins of blocks and objects', () => pins({ type: 'recursive' }))

// The node
await use('keys of id', async () => Object.keys(await ipfs.id()))
await use('stats.bw', async () => Object.keys(await first(ipfs.stats.bw())))
if (!other) process.exit()

// Files
await use('files.mkdir', () => ipfs.files.mkdir('/a/b', { parents: true, cidVersion: 1 }))
await use('files.write', () => ipfs.files.write('/a/b/c d.txt', 'text', { create: true, parents: true }))
await use('files.write a stream', () => ipfs.files.write('/a/large', pieces(), { create: true, cidVersion: 1 }))
await use('files.write a part', () => ipfs.files.write('/a/b/c d.txt', 'X', { offset: 1 }))
await use('files.write to nowhere', () => ipfs.files.write('/x/y', 'text', { create: true }))
await use('files.read', async () => `${await bytes(ipfs.files.read('/a/b/c d.txt'))}`)
await use('files.read a part', async () => `${await bytes(ipfs.files.read('/a/large', { offset: 5, length: 5 }))}`)
await use('files.read of nothing', () => bytes(ipfs.files.read('/nothing')))
await use('files.cp', () => ipfs.files.cp(`/ipfs/${site}`, '/site'))
await use('files.mv', () => ipfs.files.mv('/site/index.html', '/index.html'))
const entries = async (source) => (await all(source)).map(({ name, type, size }) => [name, type, size])
await use('files.ls', () => entries(ipfs.files.ls('/')))
await use('files.ls long', () => entries(ipfs.files.ls('/a', { long: true })))
await use('files.stat', async () => Object.keys(await ipfs.files.stat('/a', { withLocal: true })))
await use('files.stat of nothing', () => ipfs.files.stat('/nothing'))
await use('files.flush', async () => (await ipfs.files.flush('/a')).version)
await use('files.rm', () => ipfs.files.rm('/site', { recursive: true }))
await use('files.rm of a folder', () => ipfs.files.rm('/a'))

// The daemon and its peers
await use('version', async () => Object.keys(await ipfs.version()))
await use('id', async () => { const id = await ipfs.id(); return [Object.keys(id), id.agentVersion, id.addresses.length > 0] })
await use('isOnline', () => ipfs.isOnline())
await use('swarm.connect', () => ipfs.swarm.connect(other).then(() => 'connected'))
await use('swarm.peers', async () => Object.keys((await ipfs.swarm.peers({ verbose: true }))[0]))
await use('swarm.addrs', async () => (await ipfs.swarm.addrs()).length > 0)
await use('swarm.localAddrs', async () => (await ipfs.swarm.localAddrs()).length > 0)
await use('ping', async () => (await all(ipfs.ping(other.split('/').at(-1), { count: 1 }))).map(({ success }) => success))
await use('id of another', async () => Object.keys(await ipfs.id({ peerId: other.split('/').at(-1) })))
await use('bitswap.stat', async () => Object.keys(await ipfs.bitswap.stat()))
await use('bitswap.wantlist', async () => Array.isArray(await ipfs.bitswap.wantlist()))
await use('bitswap.wantlistForPeer', async () => Array.isArray(await ipfs.bitswap.wantlistForPeer(other.split('/').at(-1))))
await use('repo.stat', async () => {
  const stat = await ipfs.repo.stat()
  return [Object.keys(stat), stat.numObjects > 20n, stat.repoSize > 3_000_000n, stat.storageMax, stat.version]
})
await use('repo.version', () => ipfs.repo.version())
await use('config.get', () => ipfs.config.get('Datastore.StorageMax'))
await use('config.set', () => ipfs.config.set('Datastore.GCPeriod', '2h'))
await use('bootstrap.list', () => ipfs.bootstrap.list())
await use('key.gen', async () => (await ipfs.key.gen('mine', { type: 'ed25519' })).name)
await use('key.list', async () => (await ipfs.key.list()).map(({ name }) => name))
await use('key.rename', async () => (await ipfs.key.rename('mine', 'yours')).now)
await use('name.publish', async () => (await ipfs.name.publish(site, { key: 'yours', allowOffline: true })).value)
await use('name.resolve', async () => {
  const key = (await ipfs.key.list()).find(({ name }) => name === 'yours')
  return all(ipfs.name.resolve(key.id))
})
await use('key.rm', async () => (await ipfs.key.rm('yours')).name)
await use('commands', async () => Object.keys(await ipfs.commands()))
await use('log.ls', async () => (await ipfs.log.ls()).length > 10)
await use('diag.cmds', async () => Array.isArray(await ipfs.diag.cmds()))

// Requests that do not run to their end
await use('a cancelled cat', async () => {
  const controller = new AbortController()
  setTimeout(() => controller.abort(), 200)
  return bytes(ipfs.cat(lost, { signal: controller.signal }))
})
await use('a cancelled add', async () => {
  const controller = new AbortController()
  async function * endless () {
    for (;;) { yield encode('endless'); await new Promise((resolve) => setTimeout(resolve, 20)) }
  }
  setTimeout(() => controller.abort(), 200)
  return ipfs.add(endless(), { signal: controller.signal })
})
await use('a stream that is left', async () => {
  for await (const piece of ipfs.cat(`${site}/deep/large`)) return piece.length > 0
})
await use('twenty requests at once', async () =>
  new Set(await Promise.all(Array.from({ length: 20 }, async (_, n) => `${(await ipfs.add(`${n}`)).cid}`))).size)
await use('repo.gc', async () => {
  const garbage = await ipfs.block.put(encode('garbage'))
  const removed = await all(ipfs.repo.gc())
  return [removed.some(({ cid }) => `${cid}` === `${garbage}`), removed.filter(({ err }) => err)]
})
await use('cat after garbage was collected', async () => `${await bytes(ipfs.cat((await ipfs.add('kept')).cid))}`)
process.exit()
