// Fetches the real input of a hook's job. The job's stored input only identifies an occurrence (C9).

import { parseForView } from "../../../values/decode.ts";
import { JsonText, stringifyExact } from "../../../text/exact-json.ts";
import { hasSpellings } from "../../../protocol/data/spellings.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { JobHookEvent } from "../../../protocol/hooks/hook-event.ts";
import type { HookWorkView } from "../../../protocol/hooks/hook-routes.ts";

/** A client with the attempt's task token. */
interface HookCalls {
  hookWork(): Promise<HookWorkView>;
  payload(hash: string): Promise<Uint8Array>;
}

/** Returns JSON: the event for a user's task, or all that the built-in task of a webhook needs. */
export async function fetchHookInput(client: HookCalls): Promise<string> {
  const work = await client.hookWork();
  const { events, storedInput, inputJson, webhook } = work;
  const [event] = events;
  if (webhook) return JSON.stringify(work);
  if (!event || !("job" in event)) return JSON.stringify(event);
  const inline = inputJson && { input: new JsonText(inputJson) };
  const input = storedInput === undefined ? inline : await readStored(client, storedInput);
  return stringifyExact({ ...event, job: { ...event.job, ...input } });
}

async function readStored(
  client: HookCalls,
  hash: string,
): Promise<Pick<JobHookEvent["job"], "input" | "omitted">> {
  try {
    const json = Buffer.from(await client.payload(hash)).toString();
    const view = parseForView(json);
    return { input: hasSpellings(json) ? new JsonText(json) : view };
  } catch (error) {
    if (error instanceof SyntaxError) return { omitted: "unreadable" };
    if (error instanceof SkeinError && error.code === "not_found") return { omitted: "gone" };
    throw error;
  }
}
