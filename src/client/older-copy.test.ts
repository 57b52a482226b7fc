import { afterEach, beforeEach, expect, it } from "vitest";
import { SkeinError } from "../protocol/errors.ts";
import { FakeMaster } from "./fake-master.fixture.ts";
import { createClient, type Client } from "./index.ts";

let master: FakeMaster;
let client: Client;
beforeEach(async () => {
  master = await new FakeMaster().start();
  master.hooks.push((_, response) => void response.setHeader("skein-position", "3.aa.41"));
  client = createClient({ masters: [master.url], token: "secret" });
});
afterEach(() => master[Symbol.asyncDispose]());

const spec = { task: "t", code: { kind: "command" as const, argv: ["true"] } };
const older = new SkeinError("older_copy", "stands at 12, you have seen 41");

it("a program says what it has seen, and is told once that an older copy was put back", async () => {
  await client.version();
  master.refuse(/./, older, 1);
  await client.version();
  expect(master.seen.map(({ headers }) => headers["skein-seen"])).toEqual([
    undefined,
    "3.aa.41",
    undefined,
  ]);
});

it("a job that went with the lost time is called lost, for each who waits; new work goes on", async () => {
  const job = await client.submit({ head: { spec }, lines: "1\n" });
  master.jobs.clear();
  master.refuse(/GET/, older, 1);
  for (let i = 0; i < 2; i++) {
    await expect(client.job(job.id)).rejects.toMatchObject({
      code: "older_copy",
      message: expect.stringContaining("An older copy"),
    });
  }
  const next = await client.submit({ head: { spec }, lines: "1\n" });
  expect((await client.job(next.id)).id).toBe(next.id);
});

it("a stream that would go on behind what is gone ends with that reason", async () => {
  master.blockTasks = 1;
  const { id } = await client.submit({ head: { spec }, lines: "1\n2\n3\n" });
  master.cutAfterRecords = 1;
  const events = client.outcomes(id, { follow: true });
  await events.next();
  master.refuse(/after=/, older, 1);
  await expect(events.next()).rejects.toMatchObject({ code: "older_copy" });
});
