// Sends a change that would take effect again if it were repeated, such as a schedule's run. The client's own methods
// have a new idempotency key for each call, so a second click after a lost response would be a second change.
//
// A change that only sets a state, such as a pause, must not come here: its old key would swallow a later, intended one.

import type { Answer, AskRequest } from "../../../../src/client/ask.ts";
import { endpoints } from "../../../../src/protocol/endpoints.ts";
import { pathOf } from "../../../../src/client/paths.ts";
import type { RouteName } from "../../../../src/protocol/routes.ts";
import { client } from "../../api/client.ts";
import { forgetKey, isUnknown, keyFor } from "./sending.ts";

export async function sendWithKey<Name extends RouteName>(
  key: string,
  name: Name,
  { params, json, waitMs }: AskRequest<Name>,
): Promise<Answer<Name>> {
  const { method } = endpoints[name];
  const request = { method, path: pathOf(name, params), body: JSON.stringify(json ?? {}), waitMs };
  // The response is trusted, as it is in the client's own methods.
  return (await client.request({ ...request, key })) as Answer<Name>;
}

const inDoubt = new Set<string>();

/** Whether an earlier request about this subject may have taken effect. */
export const mayHaveSent = (subject: string): boolean => inDoubt.has(subject);

/** For a dialog that may be closed and opened again. It must tell the user of `mayHaveSent`. */
export async function sendOnce<Name extends RouteName>(
  subject: string,
  name: Name,
  request: AskRequest<Name>,
): Promise<Answer<Name>> {
  try {
    const answer = await sendWithKey(keyFor(subject), name, request);
    inDoubt.delete(subject);
    return answer;
  } catch (error) {
    if (isUnknown(error)) inDoubt.add(subject);
    throw error;
  } finally {
    // The refusal of a later try, as after the end of a login, says nothing about the first.
    if (!inDoubt.has(subject)) forgetKey(subject);
  }
}
