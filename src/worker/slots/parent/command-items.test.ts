import { expect, test } from "vitest";
import { folderWith } from "../../../files/folder.fixture.ts";
import { keptLevel } from "../../../protocol/data/kept-files.ts";
import { endReasons } from "../../../protocol/model.ts";
import { cancelVerdict, type SentAttempt } from "./attempt-queue.ts";
import { commandItem } from "./command-items.ts";
import type { StoreContext } from "./outcome-items.ts";

test("a success that the end of its round overrides is a failure that keeps its result", async () => {
  const at = await folderWith({ "slot/output-1-0": "x" });
  const [file, result] = ["a".repeat(64), "b".repeat(64)];
  const texts: string[] = [];
  const storeResult: StoreContext["storeResult"] = async (source, encoding) => {
    if ("bytes" in source) texts.push(Buffer.from(source.bytes).toString());
    return { hash: encoding === "json" ? result : file, size: 1, encoding };
  };
  const entry = {
    given: { task: 0, attempt: 1 },
    job: { featureLevel: keptLevel },
    verdict: cancelVerdict(endReasons.roundOver.code, 0),
  };
  const files = [{ name: "model", file: at("slot/output-1-0"), size: 1 }];
  const item = await commandItem(
    entry as SentAttempt, // It reads no other fields.
    { kind: "outputs", seq: 1, micros: 1, stdout: "", files },
    { folder: at("slot"), wishes: {}, storeResult } as StoreContext,
  );
  expect(item).toMatchObject({
    code: endReasons.roundOver.code,
    facts: { kept: { hash: result, isResult: true } },
    payloads: [file, result],
  });
  expect(JSON.parse(texts.join())).toMatchObject({ outputs: { model: { hash: file } } });
});
