import { expect, test, vi } from "vitest";
import { FakeMaster } from "../client/fake-master.fixture.ts";
import { connect, defineCommand } from "./index.ts";

test("a handle's retry that repeats steps passes the master's warnings on", async () => {
  await using master = await new FakeMaster().start();
  await using skein = await connect({ url: master.url, token: "secret" });
  const job = await skein.map(defineCommand({ name: "a", argv: ["a"] }), [1]);
  const warnings = ['It repeats steps that have `once`: "publish".'];
  master.hooks.push(({ path }, response) => {
    const fake = master.jobs.get(job.id);
    if (!fake || !path.startsWith(`/v1/jobs/${job.id}/retry`)) return false;
    response.end(JSON.stringify({ ...(master.view(fake) as object), warnings }));
    return true;
  });
  using warned = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  for (const options of [{}, { fromStart: true }, { from: "publish" }]) await job.retry(options);
  const warning = [expect.stringContaining('"publish"'), "SkeinWarning"];
  expect(warned.mock.calls).toEqual([warning, warning]);
});
