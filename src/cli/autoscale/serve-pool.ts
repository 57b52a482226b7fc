// The loop of `skein autoscale`: it sends the leader a heartbeat each second, and runs the scripts that the reconciler
// chooses. Scripts run only under a lease (autoscaler/lease.ts). When the lease ends, they are killed and the
// reconciler's state is discarded.

import { randomBytes } from "node:crypto";
import { machineName } from "../../autoscaler/machine-names.ts";
import { MachineReconciler, type Script } from "../../autoscaler/machine-reconciler.ts";
import type { ScalingTimes } from "../../autoscaler/times.ts";
import type { Client } from "../../client/index.ts";
import { delay, unlessAborted } from "../../lib/abort.ts";
import { asError } from "../../lib/as-error.ts";
import type { Log } from "../../lib/log.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { PoolHeartbeat, PoolOrders } from "../../protocol/services/pool-routes.ts";
import { makeInvitation } from "../connection/invitation.ts";
import { idOfHost } from "../daemon/worker-offer.ts";
import type { Io } from "../process/io.ts";
import { runScript, type ScriptEnd } from "./script.ts";
import { withoutSecrets } from "../../sdk/secret-names.ts";

export interface PoolOptions {
  readonly pool: string;
  readonly terms: Pick<PoolHeartbeat, "min" | "max" | "amounts" | "labels">;
  readonly scripts: Readonly<Record<Script["kind"], string>>;
  readonly client: Client;
  readonly env: Io["env"];
  readonly times: ScalingTimes;
  readonly log: Log;
}

interface Tenure {
  readonly keeper: MachineReconciler;
  readonly ending: AbortController;
  readonly running: Set<Promise<void>>;
  until: number;
  timer?: NodeJS.Timeout;
}

const goodbyeMs = 2_000;
/** Errors that a retry cannot fix. */
const finalErrors = [
  "unauthorized",
  "forbidden",
  "invalid",
  "not_found",
  "too_large",
  "older_copy",
  "other_cluster",
];

export class PoolServer {
  readonly #options: PoolOptions;
  readonly #command = randomBytes(8).toString("hex");
  #tenure: Tenure | undefined;
  /** It changes only between tenures. */
  #tag: string | undefined;
  /** The messages that have been logged and still apply. */
  #said = new Set<string>();

  constructor(options: PoolOptions) {
    this.#options = options;
  }

  /** Resolves after the signal. The machines stay as they are. */
  async serve(signal: AbortSignal): Promise<void> {
    try {
      while (!signal.aborted) {
        await this.#turn(signal);
        // The delay rejects only at the signal.
        await delay(this.#options.times.scalingLookMs, signal).catch(() => {});
      }
    } finally {
      const keeper = this.#tenure?.keeper;
      await this.#endTenure();
      // If the final heartbeat fails, the next command only has to wait for the lease to expire.
      if (keeper)
        await this.#heartbeat("stopping", keeper, AbortSignal.timeout(goodbyeMs)).catch(() => {});
    }
  }

  async #turn(signal: AbortSignal): Promise<void> {
    const { pool } = this.#options;
    if (this.#hasLapsed) await this.#endTenure();
    const keeper = this.#tenure?.keeper;
    const sentAt = performance.now();
    try {
      const answer = await this.#heartbeat(keeper ? "serving" : "waiting", keeper, signal);
      if (answer.kind === "serving" && this.#keepsTag(answer)) return this.#follow(answer, sentAt);
      await this.#endTenure();
      if (answer.kind === "serving") {
        this.#tag = answer.tag;
        return;
      }
      const other =
        answer.on === null
          ? "The leader has changed, and another autoscaler may be managing"
          : `An autoscaler on ${answer.on} is managing`;
      this.#report([], [`${other} pool ${pool}. This one is on standby.`]);
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof SkeinError) || finalErrors.includes(error.code)) throw error;
      this.#report([], [`No leader is reachable, so pool ${pool} is left unchanged.`]);
    }
  }

  /** When the feature level rises, untagged machines first have to join or be removed, or nobody would know of them. */
  #keepsTag({ tag }: PoolOrders): boolean {
    return (
      tag === this.#tag || (this.#tag === undefined && this.#tenure?.keeper.isSettled === false)
    );
  }

  #heartbeat(
    state: PoolHeartbeat["state"],
    keeper: MachineReconciler | undefined,
    signal: AbortSignal,
  ) {
    const { client, pool, terms, times } = this.#options;
    const heartbeat = {
      command: this.#command,
      on: idOfHost(),
      state,
      tag: this.#tag,
      ...terms,
      ...keeper?.report(),
    };
    // A heartbeat asserts that this command still holds the lease, so it must not be retried for long.
    const retryMs = Math.min(times.poolLeaseMs / 4, goodbyeMs);
    return unlessAborted(client.poolBeat(pool, heartbeat, { signal, retryMs }), signal);
  }

  #follow(orders: PoolOrders, sentAt: number): void {
    const { pool, terms, times, log } = this.#options;
    const now = performance.now();
    const leftMs = sentAt + orders.leaseMs - now;
    if (leftMs <= 0 || this.#hasLapsed) return;
    if (!this.#tenure)
      log.info(`Managing pool ${pool}, with ${terms.min} to ${terms.max} machines.`);
    const tenure = (this.#tenure ??= {
      keeper: new MachineReconciler(terms.max, times),
      ending: new AbortController(),
      running: new Set(),
      until: 0,
    });
    tenure.until = now + leftMs;
    clearTimeout(tenure.timer);
    tenure.timer = setTimeout(() => tenure.ending.abort(), leftMs);
    const news = {
      up: "is up",
      closed: "is not accepting new work",
      away: "is unreachable",
      ended: "has left",
    };
    const states = orders.workers.map(
      ({ machine, state }) => `${machineName({ pool, tag: this.#tag }, machine)} ${news[state]}.`,
    );
    this.#report(states, orders.warnings);
    for (const script of tenure.keeper.follow(now, orders)) {
      const run = this.#run(script, tenure).finally(() => tenure.running.delete(run));
      tenure.running.add(run);
    }
  }

  async #run(script: Script, { keeper, ending: { signal } }: Tenure): Promise<void> {
    const { pool, log } = this.#options;
    const name = machineName({ pool, tag: this.#tag }, script.machine);
    if (script.why === "late") log.warn(`${name} did not join in time.`);
    const end = await this.#start(script, name, signal).catch((error: unknown) => {
      return { succeeded: false, how: asError(error).message.replace(/\.$/, ""), output: "" };
    });
    keeper.ended(performance.now(), script, end.succeeded);
    if (signal.aborted) return;
    if (!end.succeeded) {
      const rule =
        script.why === "check" ? " It must succeed even if the machine does not exist." : "";
      const output = end.output === "" ? {} : { output: end.output };
      log.warn(`--${script.kind} failed for ${name}: ${end.how}.${rule}`, output);
    } else if (script.kind === "add") log.info(`${name} was requested.`);
    else if (script.why === "check") log.debug(`${name} has no machine.`);
    else log.info(`${name} was removed.`);
  }

  async #start({ kind }: Script, name: string, signal: AbortSignal): Promise<ScriptEnd> {
    const { client, pool, scripts, times } = this.#options;
    // A script may pass its environment on to the machine, which must not get the operator's token.
    const { SKEIN_JOIN: _join, ...inherited } = withoutSecrets(this.#options.env);
    const env: Record<string, string | undefined> = {
      ...inherited,
      SKEIN_WORKER: name,
      SKEIN_POOL: pool,
    };
    if (kind === "add") {
      const invited = makeInvitation(client, { name, role: "worker", uses: 1 }, { signal });
      const { address, token } = await unlessAborted(invited, signal);
      env["SKEIN_JOIN"] = `${address} ${token}`;
    }
    signal.throwIfAborted();
    return runScript(scripts[kind], { env, timeoutMs: times.poolScriptMs, signal });
  }

  /** After a pause of this process, the timer may not have fired yet. */
  get #hasLapsed(): boolean {
    const tenure = this.#tenure;
    return (
      tenure !== undefined && (tenure.ending.signal.aborted || performance.now() >= tenure.until)
    );
  }

  async #endTenure(): Promise<void> {
    const tenure = this.#tenure;
    this.#tenure = undefined;
    clearTimeout(tenure?.timer);
    tenure?.ending.abort();
    await Promise.all([...(tenure?.running ?? [])]);
  }

  /** Logs each sentence once, for as long as it stays true. */
  #report(facts: readonly string[], warnings: readonly string[]): void {
    const { log } = this.#options;
    for (const text of facts) if (!this.#said.has(text)) log.info(text);
    for (const text of warnings) if (!this.#said.has(text)) log.warn(text);
    this.#said = new Set([...facts, ...warnings]);
  }
}
