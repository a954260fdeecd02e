"""Prints one line for each use of a client, so that runs can be compared and a failure names what failed."""

import json


def use(name, run):
    """Runs a use and prints what it returns, or the error that it raises."""
    try:
        print(f"{name}: {text(run())}", flush=True)
    except Exception as error:
        print(f"{name}: {failure(error)}", flush=True)


async def use_async(name, awaited):
    """Awaits a use and prints what it returns, or the error that it raises."""
    try:
        print(f"{name}: {text(await awaited)}", flush=True)
    except Exception as error:
        print(f"{name}: {failure(error)}", flush=True)


def text(value):
    """Writes a result on one line."""
    if isinstance(value, bytes):
        return value.decode(errors="replace")
    return json.dumps(value, default=plain, sort_keys=True, ensure_ascii=False)


def plain(value):
    """Converts a client's own types for JSON."""
    return value.as_json() if hasattr(value, "as_json") else str(value)


def failure(error):
    """Formats an error as its type and message."""
    return f"{type(error).__name__}: {getattr(error, 'message', '') or error}"
