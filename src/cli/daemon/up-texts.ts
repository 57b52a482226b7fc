// What `skein up` reports about its masters, and what it suggests next.

import type { Client } from "../../client/index.ts";
import type { JoinedMaster } from "../../locations/joined-master.ts";
import { shellWord } from "../../text/shell/command-line.ts";
import { plural } from "../../text/format.ts";
import type { Service } from "./supervisor.ts";

/** Takes the masters that have served. Returns undefined if no work is lost. */
export function lossText(masters: readonly Service[]): string | undefined {
  const ended = "skein: The temporary cluster has stopped";
  const advice = "To keep work, set SKEIN_URL to a persistent cluster.";
  const counts = masters.flatMap(({ child }) => child.unfinished ?? []);
  const [last] = counts.toSorted((a, b) => b.index - a.index);
  if (!last) {
    return masters.length === 0
      ? undefined
      : `${ended}, and any unfinished jobs are lost. ${advice}`;
  }
  const lost = [
    last.jobs > 0 ? plural(last.jobs, "unfinished job") : [],
    last.schedules > 0 ? plural(last.schedules, "schedule") : [],
  ].flat();
  if (lost.length === 0) return undefined;
  const are = last.jobs + last.schedules === 1 ? "is" : "are";
  return `${ended}, and ${lost.join(" and ")} ${are} lost. ${advice}`;
}

/** Suggests a command that can be pasted. `app` is the name of the app that the workers have loaded. */
export async function firstJob(
  client: Pick<Client, "apps"> | undefined,
  app: string | undefined,
): Promise<string> {
  if (app === undefined) return "skein run -- echo hi";
  // Startup must not fail because of a suggestion.
  const apps = await client?.apps({ retryMs: 0 }).catch(() => undefined);
  const task = apps?.items.find(({ name }) => name === app)?.tasks.find(({ offered }) => offered);
  return task ? `skein enqueue ${shellWord(task.name)} '{}'` : "skein enqueue TASK JSON";
}

export function joinedText(
  joined: JoinedMaster,
  leader: string | undefined,
  address: string,
): string {
  const { id, payloadsLacking: lacking = 0 } = joined;
  const copy =
    lacking === 0
      ? "It has a full copy."
      : `It is missing ${plural(lacking, "payload")} that no master could provide, and will keep retrying.`;
  return `master ${id} ${id === leader ? "is the leader" : "is a standby"}. ${copy}   ${address}`;
}
