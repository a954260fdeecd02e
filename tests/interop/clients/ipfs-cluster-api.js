// ipfs-cluster-api against the REST API. Arguments: its URL, and user and password.
//
// This client parses every list as one object, so it fails on several, also with every IPFS Cluster since 1.0.
// Calls that return several are left out.
import ipfsCluster from 'ipfs-cluster-api'
import { expect } from './use.js'

const [url, login] = process.argv.slice(2)
const { hostname: host, port } = new URL(url)
const headers = { authorization: `Basic ${Buffer.from(login).toString('base64')}` }
const cluster = ipfsCluster({ host, port, protocol: 'http', headers })
const cid = 'QmcJw6x4bQr7oFnVnF6i8SLcJvhXjaxWvj54FYXmZ4Ct6p'
const site = [{ path: 'site/foo', content: Buffer.from('foo') }, { path: 'site/empty' }]

await expect('version', async () => Object.keys(await cluster.version()), ['version'])
await expect('id', async () => (await cluster.id()).cluster_peers.length, 1)
await expect('peers.ls', async () => (await cluster.peers.ls()).id, (await cluster.id()).id)
await expect('add', () => cluster.add(Buffer.from('foo'), { name: 'foo' }), [{ path: cid, size: 11 }])
await expect('pin.ls', async () => (await cluster.pin.ls({ filter: 'all' })).name, 'foo')
await expect('add files', async () => (await cluster.add(site)).map(({ path }) => path), ['site/foo', 'site/empty', 'site'])
await expect('pin.add', async () => (await cluster.pin.add(cid, { name: 'again', replication: -1 })).name, 'again')
await expect('status', async () => (await cluster.status(cid, { local: true })).name, 'again')
await expect('recover', async () => (await cluster.recover(cid)).cid, cid)
await expect('health.graph', async () => Object.keys((await cluster.health.graph()).id_to_peername).length, 1)
await expect('health.metrics', async () => (await cluster.health.metrics('freespace')).length, 1)
await expect('pin.rm', async () => (await cluster.pin.rm(cid)).cid, cid)
await cluster.pin.rm((await cluster.pin.ls()).cid)
process.exit()
