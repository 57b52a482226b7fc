// Decides which stored payloads an app's token and task tokens may use (D20). Payloads are shared by hash and have no
// owner. So a payload is known to an app if one of the app's jobs uses it, or if this master has received it from the app
// or has sent the app its hash. Any other payload appears missing to the app, even if the app names the hash in a job.

import { appOfJob } from "../../core/apps/scope.ts";
import type { Request } from "../../core/machine.ts";
import type { State } from "../../core/state.ts";
import { dropOldest } from "../../lib/drop-oldest.ts";
import type { AppScope } from "../../protocol/access/app-scope.ts";
import { namedByBlocks } from "../deciding/loop/admission.ts";

/**
 * The limit on remembered pairs of app and hash. Such a note is required only until a job uses the payload. Afterwards it
 * only saves a search.
 */
const notesMax = 50_000;

/**
 * For this long after an election, a result may name an unused payload, whose upload the previous leader may have seen.
 * A submit or a step uploads its payloads again, but a task whose result is refused must run again.
 */
const handoverMs = 60_000;

/** Without a scope, every payload is known. */
export class AppPayloads {
  /** Oldest first. */
  readonly #notes = new Set<string>();

  note(scope: AppScope | undefined, hashes: readonly string[]): void {
    if (!scope) return;
    for (const hash of hashes) {
      this.#notes.delete(keyOf(scope, hash));
      this.#notes.add(keyOf(scope, hash));
    }
    dropOldest(this.#notes, notesMax);
  }

  knows({ jobs, payloads }: State, scope: AppScope | undefined, hash: string): boolean {
    if (!scope || this.#notes.has(keyOf(scope, hash))) return true;
    if (!payloads.has(hash)) return false;
    // A packed job uses at most a bundle, and an app has none.
    for (const job of jobs.unpacked()) {
      if (!job.payloads.has(hash) || appOfJob(job.kind.spec) !== scope.app) continue;
      this.note(scope, [hash]);
      return true;
    }
    return false;
  }

  /** Marks the foreign payloads in a worker's results as gone, so that those results are not recorded. */
  screen(state: State, request: Request): Request {
    if (request.kind !== "report" && request.kind !== "register") return request;
    const info = request.kind === "report" ? state.workers.get(request.worker)?.info : request.info;
    if (info?.appToken === undefined) return request;
    const blocks = request.kind === "report" ? request.blocks : (request.ends ?? []);
    const scope = state.tokens.get(info.appToken)?.scope;
    const isHandover = state.term > 1 && state.time - (state.leader?.electedAt ?? 0) < handoverMs;
    const foreign = namedByBlocks(blocks).filter(
      (hash) => (!isHandover || state.payloads.has(hash)) && !this.knows(state, scope, hash),
    );
    if (foreign.length === 0) return request;
    return { ...request, gone: [...(request.gone ?? []), ...foreign] };
  }
}

function keyOf({ app }: AppScope, hash: string): string {
  return `${hash} ${app}`;
}
