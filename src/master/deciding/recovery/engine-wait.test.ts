import { expect, test } from "vitest";
import { JournalHalt } from "../../../journal/halt.ts";
import { EngineUnavailable } from "../../../journal/unavailable.ts";
import { createLog } from "../../../lib/log.ts";
import { onceEngineAnswers } from "./engine-wait.ts";

const logged: string[] = [];
const log = createLog({ level: "info", write: (line) => void logged.push(line) });

test("an engine that is away is waited for, and the log says for what", async () => {
  let tries = 0;
  const ask = async () => {
    if (++tries < 2) throw new EngineUnavailable("etcd elects a leader");
    return "there";
  };
  expect(await onceEngineAnswers(ask, { log })).toBe("there");
  expect(logged[0]).toContain("etcd elects a leader");
  expect(logged).toHaveLength(2);
});

test("what time does not mend ends the start at once", async () => {
  const why = { what: "the password is wrong", why: "etcd says so", todo: "Correct it" };
  const ask = () => Promise.reject(new JournalHalt("preflight", why));
  await expect(onceEngineAnswers(ask, { log })).rejects.toThrow("the password is wrong");
});

test("a master that is told to end waits no longer", async () => {
  const told = new AbortController();
  const ask = () => Promise.reject(new EngineUnavailable("away"));
  const waiting = onceEngineAnswers(ask, { log, signal: told.signal });
  told.abort();
  await expect(waiting).rejects.toBe(told.signal.reason);
});
