// Asks the leader for cached results. A request also prefetches the answers for the job's attempts that are queued on
// this worker, because a request per attempt would cost more than a short task.
//
// A prefetched answer expires quickly. An attempt that has waited longer asks again, because another attempt may have
// computed its result meanwhile.

import type { Clock } from "../../lib/clock.ts";
import type { CacheAnswer, CacheQuestion } from "../../protocol/compute/cache-routes.ts";
import { limits } from "../../protocol/limits.ts";
import { isReferenceLine } from "../../protocol/lines.ts";
import type { AttemptsView } from "../data/early-fetches.ts";
import type { MasterHttp } from "../payloads/master-http.ts";
import { questionOf } from "./cache-key.ts";

const freshMs = 1_000;
/** A response must arrive within `cacheAnswerMs` on a slow link too, and one answer can have 90 KB. */
const responseBytes = 512 * 1_024;
/** How many queued attempts a request covers until the size of the job's answers is known. */
const firstAhead = 8;

export interface CacheAnswersOptions {
  readonly http: Pick<MasterHttp, "request">;
  readonly clock: Pick<Clock, "after">;
  readonly attempts: () => Pick<AttemptsView, "upcoming">;
}

export class CacheAnswers {
  readonly #o: CacheAnswersOptions;
  /** The prefetched answers, keyed by the question's JSON. A promise resolves to undefined if its request failed. */
  readonly #early = new Map<string, Promise<CacheAnswer | undefined>>();
  /** The size of the largest answer so far to the job that was looked up last. */
  #largest = { job: -1, bytes: 0 };

  constructor(options: CacheAnswersOptions) {
    this.#o = options;
  }

  /** Returns the answers in order. */
  async find(questions: readonly CacheQuestion[], signal: AbortSignal) {
    const early = questions.map((question) => this.#takeEarly(question));
    const open = questions.filter((_, i) => early[i] === undefined);
    const asked = open.length > 0 ? await this.#ask(open, signal) : [];
    let next = 0;
    const answers = await Promise.all(early.map(async (answer) => answer ?? asked[next++]));
    // An earlier request may fail, or reach its time limit, just after an attempt has begun to wait for it.
    const unanswered = questions.filter((_, i) => answers[i] === undefined);
    if (unanswered.length === 0 || open.length === questions.length) return answers;
    const again = await this.#request(unanswered, signal);
    return answers.map((answer) => answer ?? again.shift());
  }

  #takeEarly(question: CacheQuestion): Promise<CacheAnswer | undefined> | undefined {
    const id = JSON.stringify(question);
    const answer = this.#early.get(id);
    this.#early.delete(id);
    return answer;
  }

  #ask(own: readonly CacheQuestion[], signal: AbortSignal) {
    const { job: known, bytes } = this.#largest;
    const ahead = known === own[0]?.job ? Math.floor(responseBytes / bytes) : firstAhead;
    const more = this.#o
      .attempts()
      .upcoming(Math.min(ahead, limits.cacheQuestionsMax - own.length))
      // The key of a reference is that of the input which it stands for.
      .filter(({ job, input }) => job.number === own[0]?.job && !isReferenceLine(input))
      .map((one) => questionOf(one))
      .filter((question) => !this.#early.has(JSON.stringify(question)));
    const answers = this.#request([...own, ...more], signal);
    const orNone = answers.catch(() => []);
    const ids = more.map((question) => JSON.stringify(question));
    for (const [i, id] of ids.entries())
      this.#early.set(
        id,
        orNone.then((all) => all[own.length + i]),
      );
    const forget = () => ids.forEach((id) => this.#early.delete(id));
    if (ids.length > 0) answers.then(() => this.#o.clock.after(freshMs, forget), forget);
    return answers;
  }

  async #request(attempts: readonly CacheQuestion[], signal: AbortSignal) {
    const body = () => JSON.stringify({ attempts });
    const request = { path: "/v1/cache:find", contentType: "application/json", body, signal };
    const response = await this.#o.http.request(
      { ...request, method: "POST", leaderOnly: true },
      (sent) => sent.json() as Promise<{ answers: CacheAnswer[] }>, // see the route
    );
    if (response.kind !== "ok") throw new Error(response.message);
    const { answers } = response.value;
    const job = attempts[0]?.job ?? -1;
    const before = this.#largest.job === job ? this.#largest.bytes : 1;
    this.#largest = { job, bytes: Math.max(before, ...answers.map(bytesOf)) };
    return answers;
  }
}

function bytesOf(answer: CacheAnswer): number {
  const hashBytes = 67;
  return "miss" in answer ? 0 : answer.value.length + hashBytes * answer.payloads.length;
}
