// Implements `ctx.checkpoint` and `ctx.lastCheckpoint`. A checkpoint is encoded and stored like a value of `skein.keep`.

import type { Client } from "../../client/index.ts";
import { decodeValue } from "../../values/decode.ts";
import type { StoredPayload } from "../../protocol/model.ts";
import { filesOf } from "./files.ts";
import { lineFor } from "./names.ts";

/** What a task has saved with `ctx.checkpoint`. */
export interface Saved<Value = unknown> {
  /** The checkpoint number that the task saved with the value. */
  readonly step: number;
  readonly value: Value;
}

/** `json` is the encoded value. */
export async function save(client: Client, step: number, json: Uint8Array): Promise<void> {
  await client.save(step, await lineFor(client, json, `Checkpoint ${step}`));
}

export async function saved(client: Client): Promise<Saved | undefined> {
  const found = await client.saved();
  if (!found) return undefined;
  const { step, line } = found;
  const makeFile = filesOf(client);
  if (!line.startsWith("@")) return { step, value: decodeValue(line, makeFile) };
  const { stored }: { stored: StoredPayload } = JSON.parse(line.slice(1));
  const json = await makeFile({ ...stored, encoding: "json", name: `step-${step}` }).text();
  return { step, value: decodeValue(json, makeFile) };
}
