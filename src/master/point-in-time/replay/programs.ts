// Guesses which programs waited for their jobs before they sent more (X22). The history does not say so, but
// such a program sends its next job right after the end of its last unfinished one.

import { outboxClient } from "../../../core/ids/outbox.ts";
import type { RequestKey } from "../../../core/entry.ts";
import type { Job, State } from "../../../core/state.ts";
import type { JobId } from "../../../protocol/ids.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import type { SubmitTrigger } from "./load.ts";

interface Program {
  /** The jobs that it has sent since it last had no unfinished one. */
  sent: JobId[];
  unfinished: number;
  sentTime: number;
  endedTime: number;
  /** The program's last job was triggered by earlier jobs, so the jobs that it sends together with that job are too. */
  isFollowing: boolean;
}

export class Programs {
  /** The jobs that were triggered by earlier jobs, and the ambiguous ones, which are replayed at their recorded times. */
  readonly counts = { following: 0, ambiguous: 0 };
  readonly #byClient = new Map<string, Program>();
  readonly #byJob = new Map<JobId, Program>();
  /** Submitter → when one of its jobs last ended. */
  readonly #endedTimes = new Map<string, number>();

  constructor(state: State) {
    for (const [client, { recent }] of state.clients) {
      for (const { job: number } of recent.values()) {
        const job = state.jobs.get(number);
        if (job?.ended !== "" || job.spec.serves || this.#byJob.has(job.id)) continue;
        this.#add(this.#programOf(client), job.id, job.createdTime);
      }
    }
  }

  /** Records a top-level job, and returns what its program waited for before submitting it. */
  sent(id: JobId, by: string, key: RequestKey | null, time: number): SubmitTrigger | undefined {
    // The rows of the outbox come from any number of programs, none of which waits for a result.
    const isOfClient = key?.kind === "client" && key.client !== outboxClient;
    const program = isOfClient ? this.#programOf(key.client) : undefined;
    const follows = program && followingOf(program, time);
    if (follows) this.counts.following++;
    else if (isSoon(time - (this.#endedTimes.get(by) ?? -Infinity))) this.counts.ambiguous++;
    if (!program) return undefined;
    if (program.unfinished === 0) program.sent = [];
    program.isFollowing = follows !== undefined;
    this.#add(program, id, time);
    return follows;
  }

  ended({ id, spec }: Job, time: number): void {
    if (!spec.childOf && !spec.scheduled) this.#endedTimes.set(spec.by, time);
    const program = this.#byJob.get(id);
    if (!program) return;
    this.#byJob.delete(id);
    program.unfinished--;
    program.endedTime = time;
  }

  #programOf(client: string): Program {
    const never = { sentTime: -Infinity, endedTime: -Infinity, isFollowing: false };
    const program = this.#byClient.get(client) ?? { sent: [], unfinished: 0, ...never };
    this.#byClient.set(client, program);
    return program;
  }

  #add(program: Program, id: JobId, time: number): void {
    program.sent.push(id);
    program.unfinished++;
    program.sentTime = time;
    this.#byJob.set(id, program);
  }
}

function followingOf(program: Program, time: number): SubmitTrigger | undefined {
  const { sent, sentTime, endedTime } = program;
  if (program.unfinished === 0) {
    const pauseMs = time - endedTime;
    return isSoon(pauseMs) ? { what: "ended", jobs: sent, pauseMs } : undefined;
  }
  const pauseMs = time - sentTime;
  if (!program.isFollowing || !isSoon(pauseMs)) return undefined;
  return { what: "submitted", jobs: sent.slice(-1), pauseMs };
}

function isSoon(ms: number): boolean {
  return ms <= pastLimits.replayFollowMs;
}
