// Real peers with embedded nodes, on free ports of the loopback interface.

import { execFileSync, spawn } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "@playwright/test";

export const USER = "ann";
export const PASSWORD = "correct-hörse";
export const BINARIES = process.env.SUITE_BIN_DIR ?? join(import.meta.dirname, "../../target/debug");
const SERVICE = join(BINARIES, "cluster-service");
const QUICK_AND_LOCAL = {
  CLUSTER_MDNSINTERVAL: "0",
  CLUSTER_ENABLEPORTMAPPING: "false",
  CLUSTER_MONITORPINGINTERVAL: "2s",
  CLUSTER_PUBSUBMON_CHECKINTERVAL: "1s",
  CLUSTER_DISK_METRICTTL: "6s",
  CLUSTER_TAGS_METRICTTL: "6s",
  CLUSTER_CRDT_REBROADCASTINTERVAL: "2s",
};

/** A port below the range that the system gives to outgoing connections, so that it stays free over a restart. */
let nextPort = 12_000 + Math.floor(Math.random() * 16_000);
export async function freePort() {
  for (;;) {
    const port = nextPort++;
    const server = createServer().listen(port, "127.0.0.1");
    if (await once(server, "listening").catch(() => false)) return once(server.close(), "close").then(() => port);
  }
}

/** The CID of a raw block. @param {string} content */
export function cidOf(content) {
  const bytes = [1, 0x55, 0x12, 32, ...createHash("sha256").update(content).digest()];
  const groups =
    bytes
      .map((byte) => byte.toString(2).padStart(8, "0"))
      .join("")
      .match(/.{1,5}/g) ?? [];
  return `b${groups.map((bits) => "abcdefghijklmnopqrstuvwxyz234567"[Number.parseInt(bits.padEnd(5, "0"), 2)]).join("")}`;
}

export class Peer {
  folder = mkdtempSync(join(tmpdir(), "web-page-"));
  id = "";
  url = "";
  address = "";
  /** @type {import("node:child_process").ChildProcess | undefined} */
  process;

  /** @param {string} name @param {Record<string, string>} settings @param {string[]} flags */
  async init(name, settings, flags) {
    const listen = async () => `/ip4/127.0.0.1/tcp/${await freePort()}`;
    const api = await listen();
    const swarm = await listen();
    const env = {
      ...QUICK_AND_LOCAL,
      CLUSTER_PEERNAME: name,
      CLUSTER_LISTENMULTIADDRESS: swarm,
      CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS: api,
      CLUSTER_IPFSPROXY_LISTENMULTIADDRESS: await listen(),
      CLUSTER_PINSVCAPI_HTTPLISTENMULTIADDRESS: await listen(),
      CLUSTER_GATEWAY_LISTENMULTIADDRESS: await listen(),
      CLUSTER_EMBEDDED_STORAGEMAX: "100MiB",
      ...settings,
    };
    execFileSync(SERVICE, ["-c", this.folder, "init", "--ipfs", "embedded", ...flags], { env, stdio: "pipe" });
    this.id = JSON.parse(readFileSync(join(this.folder, "identity.json"), "utf8")).id;
    this.url = `http://127.0.0.1:${api.split("/").at(-1)}`;
    this.address = `${swarm}/p2p/${this.id}`;
  }

  /** @param {string[]} flags */
  async start(...flags) {
    const log = openSync(join(this.folder, "log"), "a");
    this.process = spawn(SERVICE, ["-c", this.folder, "daemon", ...flags], { env: {}, stdio: ["ignore", log, log] });
    closeSync(log);
    await expect(() => this.call("GET", "totals")).toPass({ timeout: 60_000, intervals: [100] });
  }

  async kill() {
    if (this.process?.kill("SIGKILL")) await once(this.process, "exit");
  }

  /** The objects of the response. @param {string} method @param {string} path @param {BodyInit} [body] */
  async call(method, path, body, token = "") {
    const password = `Basic ${Buffer.from(`${USER}:${PASSWORD}`).toString("base64")}`;
    const headers = { Authorization: token ? `Bearer ${token}` : password };
    const response = await fetch(`${this.url}/${path}`, { method, headers, body });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${text}`);
    return text
      .split("\n")
      .filter(Boolean)
      .map((line) => JSON.parse(line));
  }

  /** @param {string} name @param {object} limits @returns {Promise<string>} a token with all scopes */
  async tenant(name, limits = {}) {
    await this.call("POST", `tenants/${name}`, JSON.stringify(limits));
    return (await this.call("POST", `tenants/${name}/tokens/console?scope=admin`))[0].token;
  }

  /** @param {string} name @param {Record<string, string>} options @returns {Promise<string>} the CID */
  async add(name, options = {}, content = new Blob([randomBytes(1000)]), token = "") {
    const form = new FormData();
    form.append("file", content, "file");
    return (
      await this.call("POST", `add?${new URLSearchParams({ name, "cid-version": "1", ...options })}`, form, token)
    ).at(-1).cid;
  }
}

export class Cluster {
  /** @type {Peer[]} */
  peers = [];
  secret = randomBytes(32).toString("hex");

  /** @param {Record<string, string>} settings */
  constructor(settings = { CLUSTER_RESTAPI_BASICAUTHCREDENTIALS: `${USER}:${PASSWORD}` }) {
    this.settings = settings;
  }

  /** Starts a peer, and waits until pins can be allocated to it. @param {string} name @param {string} [invitation] */
  async grow(name, invitation, settings = {}) {
    const peer = new Peer();
    const [first = peer] = this.peers;
    this.peers.push(peer);
    /** @type {Record<string, string>} */
    const secret = invitation ? {} : { CLUSTER_SECRET: this.secret };
    await peer.init(name, { ...this.settings, ...secret, ...settings }, invitation ? ["--join", invitation] : []);
    await peer.start(...(first === peer || invitation ? [] : ["--bootstrap", first.address]));
    for (const metric of ["freespace", "tag:group", "ping"]) {
      await expect
        .poll(async () => JSON.stringify(await first.call("GET", `monitor/metrics/${metric}`)), { intervals: [100] })
        .toContain(peer.id);
    }
    return peer;
  }

  async remove() {
    for (const peer of this.peers) {
      await peer.kill();
      rmSync(peer.folder, { recursive: true, force: true });
    }
  }
}
