// The compliance suite of the Pinning Service API. Arguments: the URL of the API and a token.
//
// Three things differ from running the suite by hand:
// - The suite downloads the API's specification. Here it gets the schemas that it needs from this file.
// - The suite waits a second before each request. Here a GET or a POST only waits until the second of the last POST is
//   over. Pins store their creation time in whole seconds, and two pins of one second can make a page end early.
// - Its schema library calls functions that Node.js no longer has. Here it gets them.
import dns from 'node:dns'
import { createRequire } from 'node:module'
import util from 'node:util'

Object.assign(util, {
  isArray: Array.isArray,
  isFunction: (value) => typeof value === 'function',
  isNumber: (value) => typeof value === 'number',
  isObject: (value) => value !== null && typeof value === 'object',
  isUndefined: (value) => value === undefined
})

// If a later version of the suite downloads the specification in another way, it fails here with a clear error.
dns.lookup = (name, _, done) => done(new Error(`${name} is not looked up`))

const [url, token] = process.argv.slice(2)
const suite = import.meta.resolve('@ipfs-shipyard/pinning-service-compliance')

const text = { type: 'string' }
const texts = { type: 'object', additionalProperties: text }
const addresses = (minItems) => ({ type: 'array', items: text, uniqueItems: true, minItems, maxItems: 20 })
const object = (properties, required) => ({ type: 'object', properties, required })
const Pin = object({ cid: text, name: { ...text, maxLength: 255 }, origins: addresses(0), meta: texts }, ['cid'])
const PinStatus = object({
  requestid: text,
  status: { ...text, enum: ['queued', 'pinning', 'pinned', 'failed'] },
  created: { ...text, format: 'date-time' },
  pin: Pin,
  delegates: addresses(1),
  info: texts
}, ['requestid', 'status', 'created', 'pin', 'delegates'])
const PinResults = object({
  count: { type: 'integer', minimum: 0 },
  results: { type: 'array', items: PinStatus, uniqueItems: true, maxItems: 1000 }
}, ['count', 'results'])
const Failure = object({ error: object({ reason: text, details: text }, ['reason']) }, ['error'])
const specification = { openapi: '3.0.0', info: { title: '', version: '1' }, paths: {}, components: { schemas: { Failure, PinResults, PinStatus } } }

createRequire(suite)('swagger-parser').dereference = async () => specification
// The suite reads its arguments from here.
process.argv.splice(2, 2, '-s', url, token)
const { getQueue } = await import(new URL('utils/getQueue.js', suite))
getQueue(url, { concurrency: 1 })
const { fetch } = globalThis
let passed = 0
globalThis.fetch = async (address, init) => {
  while (init.method !== 'DELETE' && Date.now() < passed) {
    await new Promise((resolve) => setTimeout(resolve, passed - Date.now()))
  }
  const answer = await fetch(address, init)
  if (init.method === 'POST') passed = (Math.floor(Date.now() / 1000) + 1) * 1000
  return answer
}
await import(suite)
