/** What users ask a cluster to keep. Each function resolves at the acknowledgment, with a check that it is still kept. */
import { equal, ok } from "node:assert/strict";
import type { Skein, StoredFile } from "skein";
import { filler, sumOf } from "../../../chaos/payloads.ts";
import { markedEcho } from "./tasks.ts";

export type Check = (skein: Skein) => Promise<void>;
type Ask = (skein: Skein, name: string, size: number) => Promise<Check>;

const job: Ask = async (skein, name, size) => {
  const { id } = await skein.submit(markedEcho, filler(name, size));
  let seen: string | undefined;
  return async (later) => {
    const [result] = await later.job<{ text: string; mark: string }>(id).results();
    ok(result);
    const { text, mark } = result;
    equal(sumOf(text), sumOf(filler(name, size)));
    equal(mark, (seen ??= mark));
  };
};

export const promises = {
  job,
  async result(skein, name, size) {
    const check = await job(skein, name, size);
    await check(skein);
    return check;
  },
  async file(skein, name, size) {
    await skein.keep(name, await skein.put(filler(name, size)));
    return async (later) => {
      const file = await later.kept<StoredFile>(name);
      equal(file && sumOf(await file.text()), sumOf(filler(name, size)));
    };
  },
  async schedule(skein, name) {
    await skein.schedule(name, { every: "300d" }, markedEcho, name);
    return async ({ client }) => equal((await client.schedule(name)).name, name);
  },
  async token(skein, name) {
    await skein.client.makeToken({ hash: sumOf(name), name, role: "submitter" });
    return async ({ client }) => ok((await client.tokens()).items.some((one) => one.name === name));
  },
} satisfies Record<string, Ask>;
