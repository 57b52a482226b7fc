// Warns when a member's database file approaches the quota, and notes the members that do not answer.
//
// etcd enforces its quota on the file size, including free pages, and the file only shrinks when it is
// defragmented. Skein refuses submits based on the bytes in use, which may be half of that, so operators need
// a separate warning.

import type { Clock } from "../../lib/clock.ts";
import type { EngineWarning } from "../journal.ts";
import { EngineUnavailable } from "../unavailable.ts";
import type { EtcdClient } from "./client.ts";
import { hiddenLeader } from "./dial.ts";
import type { Status } from "./messages.ts";
import { readMetrics } from "./metrics.ts";

/** The share of the quota at which an operator should defragment. */
const warnAt = 0.8;
/** How often all members are polled. The connected member is checked on every `poll`. */
const everyMs = 60_000;
/** How often they are polled while one has not answered. */
const soonMs = 5_000;

interface MemberFile {
  readonly endpoint: string;
  readonly share: number;
}

export class FileWatch {
  readonly #client: EtcdClient;
  readonly #clock: Clock;
  #files: readonly MemberFile[] = [];
  #polledAt = -Infinity;
  #isRefusing = false;
  /** The endpoints that did not answer the last poll. */
  #missed: readonly string[] = [];
  /** The endpoints that missed the previous poll too. A single miss may only mean that the member was busy. */
  silent: readonly string[] = [];

  constructor(client: EtcdClient, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
  }

  /** `status` is that of the connected member. `quota` is in bytes per member. */
  async poll(status: Status, quota: number): Promise<void> {
    this.#isRefusing = status.errors.some((one) => one.includes("NOSPACE"));
    const { endpoint } = this.#client;
    const known = this.#files.find((one) => one.endpoint === endpoint)?.share ?? 0;
    const hasChanged = known >= warnAt !== status.bytes / quota >= warnAt;
    const now = this.#clock.now();
    const waitMs = this.#missed.length > 0 ? soonMs : everyMs;
    if (now - this.#polledAt < waitMs && !(hasChanged && status.leader !== hiddenLeader)) return;
    this.#polledAt = now;
    try {
      const all = await this.#client.statusOfAll();
      const { endpoints } = this.#client.config;
      const missed = endpoints.filter((one) => !all.some((found) => found.endpoint === one));
      this.silent = missed.filter((one) => this.#missed.includes(one));
      this.#missed = missed;
      this.#files = await Promise.all(all.map((one) => this.#fileOf(one, quota)));
    } catch (error) {
      // Unreachable members are polled again in a minute.
      if (!(error instanceof EngineUnavailable)) throw error;
    }
  }

  get warnings(): readonly EngineWarning[] {
    const full = this.#files.filter(({ share }) => share >= warnAt);
    const hosts = (full.length > 0 ? full : this.#files).map(({ endpoint }) => hostOf(endpoint));
    const defragment = `etcdctl --endpoints=${hosts.join()} defrag`;
    if (this.#isRefusing) {
      const text =
        "etcd is rejecting writes: its quota is exhausted, and it has raised the NOSPACE alarm.";
      const disarm = `etcdctl --endpoints=${hosts[0]} alarm disarm`;
      return [
        { kind: "file_full", text, todo: `To reclaim space, run: ${defragment} && ${disarm}` },
      ];
    }
    if (full.length === 0) return [];
    const shares = full.map(({ endpoint, share }) => `${hostOf(endpoint)} ${percent(share)}`);
    const text =
      `etcd's database file has nearly reached its quota (${shares.join(", ")}), including free pages: ` +
      "at 100 %, etcd rejects writes.";
    return [{ kind: "file_full", text, todo: `Defragment now: ${defragment}` }];
  }

  async #fileOf(
    { endpoint, status }: { endpoint: string; status: Status },
    quota: number,
  ): Promise<MemberFile> {
    if (status.leader !== hiddenLeader) return { endpoint, share: status.bytes / quota };
    const metrics = await readMetrics(endpoint, this.#client.config).catch(() => undefined);
    return { endpoint, share: (metrics?.bytes ?? 0) / quota };
  }
}

const hostOf = (endpoint: string): string => endpoint.replace(/^https?:\/\//, "");
const percent = (share: number): string => `${Math.floor(share * 100)} %`;
