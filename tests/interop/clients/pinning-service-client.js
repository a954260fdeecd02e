// @ipfs-shipyard/pinning-service-client against the Pinning Service API, then the requests that deploy actions send.
// Arguments: the URL of the API, a token, and the CID of content that the IPFS daemon has.
import { Configuration, RemotePinningServiceClient, Status, TextMatchingStrategy } from '@ipfs-shipyard/pinning-service-client'
import { expect, until } from './use.js'

const [endpointUrl, accessToken, here] = process.argv.slice(2)
const client = new RemotePinningServiceClient(new Configuration({ endpointUrl, accessToken }))
const lost = 'bafkreigaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa'
const other = 'bafkreigbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbba'
const origins = ['/ip4/127.0.0.1/tcp/1/p2p/12D3KooWEYiwqqAvdV2G1mmn2CEdw4gn8dAcgiHLpKmGt9AuaGHW']
const every = Object.values(Status)
const names = async (question) => (await client.pinsGet(question)).results.map(({ pin }) => pin.name)
const statusOf = async (requestid) => (await client.pinsRequestidGet({ requestid })).status
/** Returns status and reason of a refused request. The client throws the HTTP response as its error. */
const refusal = async (promise) => {
  const answer = await promise.then(() => 'no refusal', (refused) => refused)
  return answer instanceof Response ? [answer.status, (await answer.json()).error.reason] : answer
}

const start = new Date(Math.floor(Date.now() / 1000) * 1000 - 1)
await expect('an empty list', () => client.pinsGet(), { count: 0, results: [] })
await expect('pinsPost', async () => {
  const { status, pin, created } = await client.pinsPost({ pin: { cid: here, name: 'Here', meta: { app: 'x' } } })
  return [status, pin, created > start]
}, ['queued', { cid: here, name: 'Here', meta: { app: 'x' } }, true])
await expect('pinsPost with origins', async () => (await client.pinsPost({ pin: { cid: lost, name: 'lost', origins } })).pin.origins, origins)
await expect('pinsRequestidGet', () => until(() => statusOf(here), 'pinned'), 'pinned')
await expect('what nobody has', () => until(() => statusOf(lost), 'pinning'), 'pinning')
await expect('pinsGet by status', () => names({ status: [Status.Pinned] }), ['Here'])
await expect('pinsGet by several statuses', async () => (await names({ status: every })).sort(), ['Here', 'lost'])
await expect('pinsGet by CID', () => names({ cid: [here, other], status: every }), ['Here'])
for (const [match, name, found] of [
  [TextMatchingStrategy.Exact, 'here', []], [TextMatchingStrategy.Iexact, 'here', ['Here']],
  [TextMatchingStrategy.Partial, 'er', ['Here']], [TextMatchingStrategy.Ipartial, 'ERE', ['Here']]
]) {
  await expect(`pinsGet by name, ${match}`, () => names({ match, name, status: every }), found)
}
await expect('pinsGet by meta', () => names({ meta: JSON.stringify({ app: 'x' }) }), ['Here'])
await expect('pinsGet by time', async () => [(await names({ after: start })).length, await names({ before: start })], [2, []])
await expect('pinsGet, a page', async () => { const { count, results } = await client.pinsGet({ limit: 1 }); return [count, results.length] }, [2, 1])
await expect('pinsRequestidPost', async () => {
  const { requestid, pin } = await client.pinsRequestidPost({ requestid: lost, pin: { cid: other, name: 'other' } })
  return [requestid !== lost, pin.cid, pin.name]
}, [true, other, 'other'])
await expect('a request that was replaced', () => refusal(client.pinsRequestidGet({ requestid: lost })), [404, 'NOT_FOUND'])
await expect('pinsRequestidDelete', () => client.pinsRequestidDelete({ requestid: other }), undefined)
await expect('pinsRequestidDelete again', () => refusal(client.pinsRequestidDelete({ requestid: other })), [404, 'NOT_FOUND'])
await expect('pinsPost of no CID', () => refusal(client.pinsPost({ pin: { cid: 'nothing' } })), [400, 'BAD_REQUEST'])
await expect('a limit of no pins', () => refusal(client.pinsGet({ limit: 0 })), [400, 'BAD_REQUEST'])
const stranger = new RemotePinningServiceClient(new Configuration({ endpointUrl, accessToken: 'wrong' }))
await expect('a wrong token', () => refusal(stranger.pinsGet()), [401, 'UNAUTHORIZED'])

// Deploy actions pin what they deployed, wait for it, and remove what they deployed before under the same name.
const call = async (method, path, body) => {
  const headers = { Authorization: `Bearer ${accessToken}`, 'Content-Type': 'application/json', Accept: 'application/json' }
  const answer = await fetch(`${endpointUrl}/pins${path}`, { method, headers, body: body && JSON.stringify(body) })
  const sent = await answer.text()
  return { status: answer.status, ...(sent && JSON.parse(sent)) }
}
await call('POST', '', { cid: lost, name: 'site' })
await expect('a deployment', async () => {
  const { requestid } = await call('POST', '', { cid: here, name: 'site', meta: { commit: '1' } })
  return until(async () => (await call('GET', `/${requestid}`)).status, 'pinned')
}, 'pinned')
await expect('the deployment before', async () => {
  const { results } = await call('GET', '?name=site&status=queued,pinning,pinned,failed&limit=1000')
  const old = results.filter(({ pin }) => pin.cid !== here)
  return Promise.all(old.map(async ({ requestid }) => [requestid, (await call('DELETE', `/${requestid}`)).status]))
}, [[lost, 202]])
await expect('what is left', async () => (await call('GET', '?name=site')).results.map(({ pin }) => pin.cid), [here])
process.exit()
