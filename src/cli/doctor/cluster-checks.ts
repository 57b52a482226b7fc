// The cluster checks that no master can perform: what this machine can reach, its own clock and version, and the backups.
// They are pure functions of what examine.ts has measured. reported-checks.ts has the masters' own view.

import type { MastersView, WorkerView } from "../../client/index.ts";
import { count, duration, listed, plural } from "../../text/format.ts";
import { gapsText, type FoundBackup } from "./backups.ts";
import { bad, ntp, ok, unknown, warn, type CheckResult } from "./check-result.ts";

export interface Reached {
  readonly address: string;
  /** The response time, or undefined if the master did not respond. */
  readonly ms: number | undefined;
  readonly why?: string | undefined;
  /** The advice for this cause, if the master is on another machine. */
  readonly todo?: string | undefined;
  /** The master's wall clock minus this machine's, if known. */
  readonly clockMs?: number | undefined;
}

export function checkReach(reached: readonly Reached[]): CheckResult {
  const silent = reached.filter(({ ms }) => ms === undefined);
  const why = reasonsOf(silent);
  if (silent.length === reached.length) {
    const what = "no master is reachable from here";
    return bad("masters", what, why, adviceOf(silent));
  }
  if (silent.length > 0) {
    const what = `${silent.length} of ${plural(reached.length, "master")} unreachable from here`;
    return warn(
      "masters",
      what,
      why,
      "Check the firewall and its address (--advertise), or restart it.",
    );
  }
  const slowest = Math.max(...reached.map(({ ms }) => ms ?? 0));
  return ok(
    "masters",
    `${plural(reached.length, "master responds", "masters respond")} within ${duration(slowest)}`,
  );
}

export function reasonsOf(silent: readonly Reached[]): string {
  return silent.map(({ address, why }) => `${address}: ${why}`).join("\n");
}

export function adviceOf(silent: readonly Reached[]): string {
  const all = silent.map(({ todo }) => todo ?? "Start one with `skein up`, or check the network.");
  return [...new Set(all)].join("\n");
}

/** The Date header has only whole seconds, so smaller differences are ignored. */
const ownSkewMs = 3_000;

export function checkOwnClock(reached: readonly Reached[]): CheckResult {
  const known = reached.flatMap(({ clockMs }) => (clockMs === undefined ? [] : [clockMs]));
  if (known.length === 0) return unknown("own clock", "no master reported its time");
  const worst = known.reduce((a, b) => (Math.abs(b) > Math.abs(a) ? b : a));
  if (Math.abs(worst) < ownSkewMs) return ok("own clock", "agrees with the masters'");
  const side = worst > 0 ? "behind" : "ahead of";
  const what = `${duration(Math.abs(worst))} ${side} a master's`;
  return warn("own clock", what, "Relative times such as '2m ago' are off by that much.", ntp);
}

export interface Versions {
  readonly own: { readonly version: string; readonly protocol: number };
  readonly cluster: { readonly version: string; readonly protocol: number };
  readonly masters: MastersView["items"];
  readonly workers: readonly WorkerView[];
}

export function checkVersions({ own, cluster, masters, workers }: Versions): CheckResult {
  if (own.protocol !== cluster.protocol) {
    const what = `this client speaks protocol ${own.protocol}, the cluster ${cluster.protocol}`;
    const todo = `Install Skein ${cluster.version} here (see docs/machines.md), or upgrade the cluster.`;
    return bad("versions", what, "The protocols are incompatible.", todo);
  }
  const all = new Map<string, string[]>([[own.version, ["this client"]]]);
  const add = (version: string, who: string) =>
    all.set(version, [...(all.get(version) ?? []), who]);
  for (const { id, version } of masters) if (version !== null) add(version, `master ${id}`);
  for (const { id, version, connected } of workers) if (connected) add(version, `worker ${id}`);
  if (all.size === 1) return ok("versions", `all are ${own.version}`);
  const why = [...all].map(([version, who]) => `${version}: ${listed(who)}`).join("\n");
  const todo =
    "Upgrade everything to the newest version: standbys first, then the leader, then workers.";
  return warn("versions", `${all.size} versions are in use`, why, todo);
}

/** Checks that each worker has a session. `refused` is undefined if the workers' ports were not dialled. */
export function checkWorkerReach(
  workers: readonly WorkerView[],
  refused: readonly { readonly id: string; readonly why: string }[] | undefined,
): CheckResult {
  const wanted = workers.filter(({ state }) => state === "active" || state === "draining");
  const cut = wanted.filter(({ connected }) => !connected).map(({ id }) => id);
  if (cut.length > 0) {
    const why =
      "It has no connection to the leader. Possible causes are a firewall, a wrong --master or a stopped process.";
    return warn("worker connections", `${listed(cut)} not connected`, why, "Check its log.");
  }
  if (!refused) return ok("worker connections", `${count(wanted.length)} connected`);
  if (refused.length > 0) {
    const what = `${listed(refused.map(({ id }) => id))} cannot be reached from here`;
    const why = refused.map((one) => `${one.id}: ${one.why}`).join("\n");
    const todo = "Allow the masters to reach this port. They use it to detect dead workers.";
    return warn("worker connections", what, why, todo);
  }
  return ok(
    "worker connections",
    wanted.length === 0 ? "none to check" : "reachable in both directions",
  );
}

/** `found` is the newest backup, or undefined without --backup. */
export function checkBackup(found: FoundBackup | "none" | undefined): CheckResult {
  const make = "skein backup FILE";
  if (found === undefined) {
    const what = "age unknown: the cluster does not track backups";
    return unknown("backup", what, "skein doctor --backup FILE-OR-DIR checks yours.");
  }
  const why = "A disk failure loses everything since the last backup.";
  if (found === "none") return bad("backup", "none found at that path", why, make);
  const { ageMs, failure, gaps, soundAgeMs } = found;
  if (failure !== undefined) {
    const older =
      soundAgeMs === undefined
        ? ""
        : `\nThe newest restorable backup is ${duration(soundAgeMs)} old.`;
    return bad("backup", "the newest cannot be restored", failure + older, make);
  }
  if (gaps) {
    const older =
      soundAgeMs === undefined ? "" : `\nThe newest complete one is ${duration(soundAgeMs)} old.`;
    const todo = `Keep the older backups. Start the workers that have the data, then run \`${make}\`.`;
    return bad(
      "backup",
      "the newest is incomplete",
      `It is missing ${gapsText(gaps)}.${older}`,
      todo,
    );
  }
  const what = `the newest is ${duration(ageMs)} old`;
  const day = 86_400_000;
  if (ageMs > 30 * day) return bad("backup", what, why, make);
  return ageMs > 7 * day ? warn("backup", what, why, make) : ok("backup", what);
}
