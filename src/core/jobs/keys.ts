// Idempotency keys (K8). An SDK numbers its requests: the last `clientWindow` numbers of a client are
// remembered. A user's own key is kept for a day. Both live in the state, so they survive a failover.

import { limits } from "../../protocol/limits.ts";
import { count } from "../../text/format.ts";
import type { KeysForgotten, RequestKey } from "../entry.ts";
import { countClient, countUserKey } from "../footprint.ts";
import { forgetKeyRate } from "../rates/rates.ts";
import { refuse, type Answer, type Refusal } from "../refusal.ts";
import type { ClientKeys, KeyAnswer, State } from "../state.ts";
import { addTimer } from "../timers.ts";
import { keyCheckMs } from "./key-room.ts";

type KeyMatch = Answer<{ job: number; skipped?: true }>;

/** Finds the job that was created with this key. Returns null if the key is new. */
export function findKey(state: State, key: RequestKey): KeyMatch | null {
  if (key.kind === "user") {
    const found = state.userKeys.get(key.key) ?? storedWrongly(state, key.key, key.fingerprint);
    if (found && found.expires > state.time) {
      return sameJob(found, key);
    }
    if (!found && state.userKeys.size >= limits.userKeysMax) return tooManyKeys();
    return null;
  }
  const client = state.clients.get(key.client);
  if (!client) return null;
  const found = client.recent.get(key.n);
  if (found) return sameJob(found, key);
  if (key.n <= client.highest - limits.clientWindow) {
    return refuse(
      "key_expired",
      `Request ${key.n} of client ${key.client} is more than ${limits.clientWindow} requests behind.`,
    );
  }
  return null;
}

function tooManyKeys(): Refusal {
  const { userKeysMax, userKeyMs } = limits;
  const perSecond = Math.floor(userKeysMax / (userKeyMs / 1_000));
  const kept = `Each is retained for ${userKeyMs / 3_600_000} hours, which allows an average of ${perSecond} new keys per second.`;
  return refuse("overloaded", `${count(userKeysMax)} keys are in use. ${kept}`, {
    hint: "Submit frequent jobs without `key`, because the SDK already retries submits safely. Alternatively, batch many inputs into one job, or use a `unique` name.",
    retryAfter: 60,
  });
}

const surrogate = /[\ud800-\udfff]/;

/** Versions before 0.7.0 stored half a surrogate pair as U+FFFD. The fingerprint tells such keys apart. */
function storedWrongly(state: State, key: string, fingerprint: string) {
  if (!surrogate.test(key)) return undefined;
  const found = state.userKeys.get(key.replaceAll(/\p{Cs}/gu, "\ufffd"));
  return found?.fingerprint === fingerprint ? found : undefined;
}

function sameJob(found: KeyAnswer, { fingerprint }: RequestKey): KeyMatch {
  const { job, skipped } = found;
  if (found.fingerprint === fingerprint) return { ok: true, job, ...(skipped && { skipped }) };
  return refuse("key_reused", "This idempotency key was used with a different body.", { job });
}

export function rememberKey(state: State, key: RequestKey, job: number, skipped = false): void {
  const { fingerprint } = key;
  if (key.kind === "user") {
    const expires = state.time + limits.userKeyMs;
    const answer = skipped ? { job, fingerprint, skipped, expires } : { job, fingerprint, expires };
    const earlier = state.userKeys.get(key.key);
    if (earlier) unindexUserKey(state, key.key, earlier.job);
    else countUserKey(state, key.key, 1);
    state.userKeys.set(key.key, answer);
    indexUserKey(state, key.key, job);
    addTimer(state.timers, { at: expires, kind: "key", key: key.key });
    return;
  }
  let client = state.clients.get(key.client);
  if (client) countClient(state, key.client, client, -1);
  else {
    client = { highest: 0, seenTime: state.time, recent: new Map() };
    state.clients.set(key.client, client);
    const at = state.time + keyCheckMs(key.client);
    addTimer(state.timers, { at, kind: "keys", client: key.client });
  }
  client.seenTime = state.time;
  client.recent.set(key.n, skipped ? { job, fingerprint, skipped } : { job, fingerprint });
  if (key.n > client.highest) {
    forgetOld(client, client.highest - limits.clientWindow, key.n - limits.clientWindow);
    client.highest = key.n;
  }
  countClient(state, key.client, client, 1);
}

/** Drops the numbers in (from, to]. After a long jump, it scans the stored numbers instead of the range. */
function forgetOld(client: ClientKeys, from: number, to: number): void {
  if (to - from <= limits.clientWindow) {
    for (let n = Math.max(1, from + 1); n <= to; n++) client.recent.delete(n);
    return;
  }
  for (const n of client.recent.keys()) if (n <= to) client.recent.delete(n);
}

export function applyKeysForgotten(state: State, entry: KeysForgotten): void {
  for (const name of entry.clients) {
    const client = state.clients.get(name);
    if (client) countClient(state, name, client, -1);
    state.clients.delete(name);
  }
  for (const key of entry.userKeys) {
    const known = state.userKeys.get(key);
    if (!known) continue;
    state.userKeys.delete(key);
    unindexUserKey(state, key, known.job);
    countUserKey(state, key, -1);
  }
  for (const key of entry.rateKeys ?? []) forgetKeyRate(state, key);
}

/** Sorted, because a state that was loaded from a snapshot may have indexed them in another order. */
export function userKeysOf({ userKeysByJob }: State, job: number): string[] {
  const keys = userKeysByJob.get(job) ?? [];
  return typeof keys === "string" ? [keys] : [...keys].sort();
}

export function indexUserKey({ userKeysByJob }: State, key: string, job: number): void {
  const keys = userKeysByJob.get(job);
  if (keys instanceof Set) keys.add(key);
  else userKeysByJob.set(job, keys === undefined ? key : new Set([keys, key]));
}

function unindexUserKey({ userKeysByJob }: State, key: string, job: number): void {
  const keys = userKeysByJob.get(job);
  if (!(keys instanceof Set)) return void userKeysByJob.delete(job);
  keys.delete(key);
  if (keys.size === 1) for (const last of keys) userKeysByJob.set(job, last);
}
