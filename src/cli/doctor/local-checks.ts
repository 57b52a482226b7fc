// Local checks. They are pure functions of the measurements from machine.ts, so tests can pass in bad values.

import { type Capacity, usable } from "../../lib/capacity.ts";
import type { FileSystem } from "../../lib/files/file-systems.ts";
import { limits } from "../../protocol/limits.ts";
import { duration, plural, sizeText } from "../../text/format.ts";
import { bad, ok, unknown, warn, type CheckResult } from "./check-result.ts";

export interface DataDirFacts {
  readonly dir: string;
  readonly exists: boolean;
  readonly writable: boolean;
  readonly fileSystem: FileSystem;
  readonly freeBytes: number;
  readonly totalBytes: number;
}

export function checkDataDir({ dir, exists, writable, fileSystem }: DataDirFacts): CheckResult {
  if (fileSystem.kind === "shared") {
    return bad(
      "data directory",
      `${dir} is on ${fileSystem.name}`,
      "Locks are unreliable on a network file system: two masters could write one journal.",
      "Specify a directory on a local disk with --data or SKEIN_DATA; for several machines use PostgreSQL or etcd.",
    );
  }
  if (!writable) {
    const what = exists ? `${dir} cannot be written` : `${dir} cannot be created`;
    const why = "A master keeps its journal there.";
    return bad(
      "data directory",
      what,
      why,
      "Fix its permissions, or choose another with --data or SKEIN_DATA.",
    );
  }
  if (fileSystem.kind === "memory") {
    return warn(
      "data directory",
      `${dir} is in memory (${fileSystem.name})`,
      "Everything a master stores there is lost on reboot.",
      "Specify a directory on a disk with --data or SKEIN_DATA.",
    );
  }
  return ok("data directory", exists ? dir : `${dir}, which does not exist yet`);
}

/** The space that a master reserves for outcomes and trims. With less, the disk counts as full. */
const freeBad = 64 * 2 ** 20;
const freeWarn = 2 * 2 ** 30;

export function checkDiskFree({ dir, freeBytes, totalBytes }: DataDirFacts): CheckResult {
  const what = `${sizeText(freeBytes)} of ${sizeText(totalBytes)} free at ${dir}`;
  const todo = "Free up space there, or move the data directory.";
  if (freeBytes < freeBad) {
    return bad("disk space", what, "A master with a full disk cannot assign tasks.", todo);
  }
  if (freeBytes < freeWarn) {
    const why = "Journal, archive, results and logs all grow there.";
    return warn("disk space", what, why, todo);
  }
  return ok("disk space", what);
}

const syncWarnMs = 25;
const syncBadMs = 250;

/** `syncMs` is the median fsync time, or undefined if it could not be measured. */
export function checkDiskSpeed(syncMs: number | undefined): CheckResult {
  if (syncMs === undefined)
    return unknown("disk speed", "not measured: could not write a test file");
  const what = `an fsync takes ${syncMs < 1 ? "under 1 ms" : duration(syncMs)}`;
  const why = "Every batch of decisions waits for an fsync, which adds to each task's latency.";
  const todo = "Use a local SSD for the data directory; check what else writes to that disk.";
  if (syncMs >= syncBadMs) return bad("disk speed", what, why, todo);
  return syncMs >= syncWarnMs ? warn("disk speed", what, why, todo) : ok("disk speed", what);
}

export interface TokenFile {
  readonly path: string;
  /** Undefined if the file does not exist. */
  readonly mode: number | undefined;
  readonly inEnvironment: boolean;
}

export function checkToken({ path, mode, inEnvironment }: TokenFile): CheckResult {
  if (mode !== undefined && (mode & 0o077) !== 0) {
    const shown = (mode & 0o777).toString(8).padStart(4, "0");
    return bad(
      "token file",
      `${path} has mode ${shown}`,
      "Anyone who can read it can run anything on the cluster.",
      `chmod 600 ${path}`,
    );
  }
  if (inEnvironment) return ok("token file", "the token comes from SKEIN_TOKEN");
  return mode === undefined
    ? ok("token file", "none yet: the first master creates it")
    : ok("token file", `${path} is readable only by its owner`);
}

/** Checks the cluster's key and the tokens of joined clusters. */
export function checkSecrets(
  files: readonly { readonly path: string; readonly mode: number }[],
): CheckResult {
  const open = files.filter(({ mode }) => (mode & 0o077) !== 0).map(({ path }) => path);
  if (open.length === 0)
    return ok("secrets", `only the owner can read ${plural(files.length, "file")}`);
  const why =
    "Anyone who can read a token can use it, and anyone who can read the key can impersonate the cluster.";
  return bad(
    "secrets",
    `others have access to ${open.join(", ")}`,
    why,
    `chmod 600 ${open.join(" ")}`,
  );
}

/** Windows has no file modes. A file inherits the access list of its folder, which Node cannot read. */
export function uncheckedAccess(dir: string): CheckResult {
  const todo = `Keep ${dir} inside your user profile, or check who can read it with \`icacls\`.`;
  return unknown("token file", "permissions are not checked on Windows", todo);
}

const filesBad = 256;

export function checkOpenFiles(limit: number | undefined): CheckResult {
  if (limit === undefined) return unknown("open files", "this system does not report its limit");
  const what = limit === Infinity ? "no limit" : `at most ${limit}`;
  if (limit > limits.masterConnectionsMax) return ok("open files", what);
  const why =
    "A master holds a connection for each worker and client, and a worker holds pipes for each task.";
  const todo = "ulimit -n 65536, or LimitNOFILE=65536 in the unit.";
  return limit < filesBad
    ? bad("open files", what, why, todo)
    : warn("open files", what, why, todo);
}

/** The share of memory that a worker offers by default. */
const offeredShare = 0.8;

export function checkMemory(capacity: Capacity): CheckResult {
  const { memoryBytes } = usable(capacity);
  const offers = `a worker offers ${sizeText(memoryBytes * offeredShare)}`;
  const limited = capacity.cgroupMemoryBytes !== undefined;
  const what = limited
    ? `${sizeText(memoryBytes)} of the machine's ${sizeText(capacity.memoryBytes)} are available here`
    : sizeText(memoryBytes);
  return ok("memory", `${what}, ${offers}`);
}

export function checkCpu(capacity: Capacity): CheckResult {
  const { cpus, cgroupCpus: limit } = capacity;
  if (limit === undefined || limit >= cpus) return ok("cpu", plural(cpus, "cpu"));
  const what = `${limit} of the machine's ${plural(cpus, "cpu")} are available here`;
  if (limit >= 1) return ok("cpu", `${what}, and a worker offers all of them`);
  return warn(
    "cpu",
    `${what}, but a worker offers 1`,
    "A task expects one full cpu by default, so it runs slower here.",
    "Raise the quota of this container or service.",
  );
}

/** `name` is the name of process 1, which inherits orphaned processes and must reap them. */
export function checkInit(name: string | undefined): CheckResult {
  if (name === undefined) return unknown("init", "cannot identify process 1 on this system");
  if (name !== "node") return ok("init", `process 1 is ${name}`);
  return warn(
    "init",
    "process 1 is node, which does not reap exited processes",
    "Zombie processes left by commands pile up until no new process can start.",
    "Start the container with an init: docker run --init.",
  );
}

export interface Lookup {
  readonly name: string;
  /** Empty if the name does not resolve. */
  readonly addresses: readonly string[];
}

export function checkNames(lookups: readonly Lookup[]): CheckResult {
  const lost = lookups.filter(({ addresses }) => addresses.length === 0).map(({ name }) => name);
  if (lost.length > 0) {
    return bad(
      "names",
      `cannot resolve ${lost.join(", ")}`,
      "A host whose name does not resolve cannot be reached.",
      "Correct the name in --url or SKEIN_URL, /etc/hosts, or the name server.",
    );
  }
  const local = lookups.find(({ name }) => name === "localhost");
  const strange = local?.addresses.find((address) => !isLoopback(address));
  if (strange !== undefined) {
    const why = "Masters listen on loopback and reject other hosts.";
    const todo = "Map localhost to 127.0.0.1 and ::1 in /etc/hosts.";
    return bad("names", `localhost resolves to ${strange}`, why, todo);
  }
  return ok("names", `${lookups.map(({ name }) => name).join(", ")} resolve`);
}

function isLoopback(host: string): boolean {
  return host === "localhost" || host === "::1" || host === "[::1]" || host.startsWith("127.");
}

/** Checks that no other program occupies the master's port. */
export function checkPort(port: number, owner: "nobody" | "skein" | "another"): CheckResult {
  if (owner === "nobody") return ok("port", `${port} is free`);
  if (owner === "skein") return ok("port", `a master is listening on ${port}`);
  const why = "`skein up` uses that port by default.";
  return warn("port", `another process is listening on ${port}`, why, "skein up --port 0");
}

export function checkLoopback(failure: string | undefined): CheckResult {
  if (failure === undefined) return ok("loopback", "127.0.0.1 is reachable");
  const why = "Masters, workers and clients communicate over 127.0.0.1.";
  return bad("loopback", `127.0.0.1 is unreachable: ${failure}`, why, "Check the firewall.");
}

const proxyNames = ["HTTP_PROXY", "http_proxy", "HTTPS_PROXY", "https_proxy", "ALL_PROXY"];

export function checkProxy(
  env: Readonly<Record<string, string | undefined>>,
  masters: readonly string[],
): CheckResult {
  const set = proxyNames.filter((name) => env[name]);
  if (set.length === 0) return ok("proxy", "none is set");
  const hosts = masters.map(hostOf).filter((host) => host !== "");
  const bypass = (env["NO_PROXY"] ?? env["no_proxy"] ?? "").split(",").map((part) => part.trim());
  const spared = (host: string) =>
    bypass.includes("*") || bypass.some((part) => part !== "" && host.endsWith(part));
  const through = hosts.filter((host) => !spared(host));
  if (env["NODE_USE_ENV_PROXY"] && through.length > 0) {
    const why = "A proxy may cut off long responses and cannot reach this machine's loopback.";
    const todo = `Add ${[...new Set(through)].join(",")} to NO_PROXY.`;
    return warn("proxy", `${set.join(", ")} is used for masters`, why, todo);
  }
  return ok("proxy", `${set.join(", ")} is set; Skein connects to its masters directly`);
}

/** Returns "" for an invalid URL. */
export function hostOf(url: string): string {
  return URL.canParse(url) ? new URL(url).hostname.replace(/^\[|\]$/g, "") : "";
}
