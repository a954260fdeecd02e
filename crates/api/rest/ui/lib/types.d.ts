// The objects of the REST API, as far as the page reads them. See docs/reference/objects.md.

export type Scope = "read" | "pin" | "unpin" | "admin" | `publish:${string}`;
export type Tone = "good" | "busy" | "warn" | "bad" | "plain";
export type Children = import("preact").ComponentChildren;
export type Query = Record<string, string | number | boolean | null | undefined>;

export interface Session {
  name: string;
  token: boolean;
  scopes: Scope[];
  has_password: boolean;
  gateway: string;
  gateway_url: string;
  tenant?: string;
}
export interface Usage {
  pins: number;
  bytes: number;
  bytes_with_copies: number;
}
export interface Tenant extends Usage {
  name: string;
  max_pins: number | null;
  max_bytes: number | null;
  replication: number | null;
  max_requests: number | null;
  suspended: boolean;
  created: string;
}
export interface DayUsage extends Usage {
  day: string;
}
export interface Entry {
  name: string;
  cid: string;
  type: "file" | "folder" | "symlink" | "other";
  size: number;
}
export interface Entries extends Pick<Entry, "type" | "size"> {
  entries: Entry[];
  more: boolean;
}
export interface Pin {
  cid: string;
  name: string;
  type: string;
  mode: string;
  shard_size: number;
  timestamp: string;
  created?: string;
  expire_at: string;
  replication_factor_min: number;
  replication_factor_max: number;
  metadata: Record<string, string> | null;
  origins: string[] | null;
}
/** A tenant that keeps a pin, and its name for it. */
export interface Owner {
  tenant: string;
  name: string;
}
export interface Takedown {
  cid: string;
  reason: string;
  by: string;
  time: string;
  warnings?: string[];
}
export interface Certificate {
  name: string;
  expires: string | null;
  next_order: string | null;
  error: string;
  remedy: string;
}
export interface Endpoints {
  rest: string;
  pinning: string;
  proxy: string;
}
export interface Copy {
  peername: string;
  status: string;
  timestamp: string;
  error: string;
  attempt_count: number;
  surplus?: string;
  size?: number;
}
export interface FetchProgress {
  blocks: number;
  bytes?: number;
  total_bytes?: number;
  bytes_per_second?: number;
  sources: string[];
  last_data: string;
}
export interface Activity {
  progress?: FetchProgress;
  last_error?: string;
  failed_at?: string;
  next_attempt?: string;
}
export interface PinStatus {
  cid: string;
  name: string;
  created: string;
  peer_map: Record<string, Copy> | null;
  activity?: Record<string, Activity>;
  shards?: ShardSummary;
}
export interface ShardSummary {
  splitting: boolean;
  total: number;
  bytes: number;
  complete: number;
  fewest_copies: number;
  by_peer: Record<string, number>;
}
export interface Shard {
  cid: string;
  kind: string;
  size: number;
  holders: string[];
  pinned: string[];
}
/** The API calls this a name. */
export interface Site {
  name: string;
  tenant: string;
  address: string;
  followed: boolean;
  versions: Version[];
  fetching: Version | null;
  domains: string[];
  keep: number;
  ttl_seconds: number;
  notes: string[];
}
export type SiteId = Pick<Site, "name" | "tenant">;
export interface Version {
  version: number;
  cid: string;
  time: string;
  size: number | null;
  restores: number | null;
  by: string;
  withdrawn: boolean;
}
export interface DomainStatus {
  domain: string;
  addresses: string[];
  missing: string[];
}
export interface Removed {
  pin: Pin;
  removed_at: string;
  restorable_until: string;
}
export interface Added {
  cid: string;
  size: number;
  kept?: boolean;
  kept_options?: string[];
}
export interface Presence {
  cid: string;
  content: "whole" | "partial" | "gone" | "unknown";
}
export interface Member {
  id: string;
  peername: string;
  version: string;
  error: string;
  ipfs?: { error?: string };
  raft?: { members: { peer: string; role: string }[] };
}
export interface PeerContent {
  peer: string;
  peername: string;
  up: boolean;
  draining: boolean;
  retired: boolean;
  pins: number;
  bytes: number;
  capacity: number;
  bytes_after?: number;
  tags?: Record<string, string>;
}
export interface Loss {
  site?: string;
  peers: string[];
  pins: number;
  single_site_pins: number;
  bytes: number | null;
}
export interface PolicyRules {
  replication_factor_min: number;
  replication_factor_max: number;
  only: string[];
  not: string[];
  spread: string[];
}
export interface Policy {
  name: string;
  rules: PolicyRules;
  default: boolean;
  pins: number;
  peers: string[];
}
export interface PolicyChange {
  pins: number;
  bytes: number | null;
  warnings: string[];
}
export interface Problem {
  pins: number;
  cause: string;
  example: string | null;
}
export interface Follower {
  peer: string;
  peername: string;
  online: boolean;
  last_contact: string;
  share: { pins: number; bytes: number; limit: number | null } | null;
  check: "passed" | "failed" | "unanswered" | "unchecked";
  detail: string;
  checked_at: string;
}

export interface Followers {
  open: boolean;
  coverage: number[];
  estimated: boolean;
  followers: Follower[];
  roots?: { cid: string; name: string; shards: number; held: number; estimated: boolean }[];
}

export interface Health {
  on_untrusted_peers: number;
  safe: boolean;
  not_known: string | null;
  survives_losses: number | null;
  survives_site_loss: boolean | null;
  sites: Loss[];
  without?: Loss;
  misplaced: number;
  against_policy: number;
  at_factor: number;
  below_factor: number;
  below_minimum: number;
  single_copy: number;
  no_copy: number;
  never_arrived: number;
  stuck: number;
  moving_copies: number;
  moving_bytes: number;
  paused: boolean;
  rebalancing: boolean;
  problems: Problem[] | null;
  peers: PeerContent[] | null;
}
export interface Totals {
  pins: number;
  types: Record<string, number> | null;
  statuses: Record<string, number> | null;
}
export interface Drain {
  draining: boolean;
  silent: boolean;
  pins_left: number;
  shards_left?: number;
  bytes_left: number;
  seconds_left: number | null;
  safe_to_switch_off: boolean;
  not_known: string | null;
  problems: Problem[] | null;
}
export interface Plan {
  copies: number;
  bytes: number;
  peers: PeerContent[] | null;
}
export interface Invitation {
  word: string;
  notes: string[] | null;
}
export interface Token {
  name: string;
  scopes: Scope[];
  created: string;
  expires: string;
  expired: boolean;
  last_used: string;
  tenant?: string;
}
export interface AuditEntry {
  time: string;
  by: string;
  token: boolean;
  action: string;
  cid: string | null;
  name: string;
  detail: string;
  tenant?: string;
  peer: string;
  peername: string;
}
export interface Audit {
  entries: AuditEntry[] | null;
  missing: string[] | null;
}

export interface NetworkLink {
  from: string;
  to: string;
  path: "direct" | "relayed" | "cut" | "unknown";
  relay: string | null;
  round_trip_ms: number | null;
}
export interface Network {
  peers: { peer: string; peername: string }[];
  links: NetworkLink[];
}

/** The state of a read. After a failed refresh, `data` still has the last answer. */
export interface Loaded<T> {
  data?: T;
  error?: Error;
}
export interface Notice {
  text: string;
  failed?: boolean;
  undo?: () => Promise<unknown>;
}
