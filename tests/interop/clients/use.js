// Prints one line for each use of a client, so that runs can be compared and a failure names what failed.

/** How long one use may take, in milliseconds. */
const LIMIT = 20_000

/** Runs a use and prints what it returns, or the error that it throws. */
export async function use(name, run) {
  let timer
  const late = new Promise((_, reject) => {
    timer = setTimeout(() => reject(new Error(`no end within ${LIMIT} ms`)), LIMIT)
  })
  try {
    console.log(`${name}: ${text(await Promise.race([run(), late]))}`)
  } catch (error) {
    console.log(`${name}: ${error.name}: ${error.message}`)
  } finally {
    clearTimeout(timer)
  }
}

/** Collects what a client yields. */
export async function all(source) {
  const items = []
  for await (const item of source) items.push(item)
  return items
}

/** Collects the bytes that a client yields. */
export async function bytes(source) {
  return Buffer.concat(await all(source))
}

function text(value) {
  if (typeof value === 'string') return value
  return JSON.stringify(value, (_, inner) => {
    if (typeof inner === 'bigint') return `${inner}`
    // The JSON of a CID is `{"/": text}`: print the text alone.
    if (inner?.['/'] && typeof inner['/'] === 'string') return inner['/']
    return inner
  })
}

/** Runs a use and prints whether its result, or the message of the error that it throws, is the wanted one. */
export async function expect(name, run, wanted) {
  let got
  try {
    got = text(await run())
  } catch (error) {
    got = error.message
  }
  const good = got === text(wanted)
  console.log(good ? `ok ${name}` : `FAILED ${name}: ${got} instead of ${text(wanted)}`)
}

/** Calls `ask` until it returns the wanted value, for at most 20 seconds, and returns the last value. */
export async function until(ask, wanted) {
  const end = Date.now() + LIMIT
  for (;;) {
    const got = await ask()
    if (got === wanted || Date.now() > end) return got
    await new Promise((resolve) => setTimeout(resolve, 50))
  }
}
