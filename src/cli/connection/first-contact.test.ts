import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, test } from "vitest";
import { fakeIo, fakeJob } from "../fakes.fixture.ts";
import { runCli } from "../program.ts";

test("a submit whose master dies before its first answer waits for that master", async () => {
  const dying = createServer((request) => {
    request.socket.resetAndDestroy();
    dying.close();
  });
  await once(dying.listen(0, "127.0.0.1"), "listening");
  const { port } = dying.address() as AddressInfo;
  const io = fakeIo({ env: { SKEIN_URL: `http://127.0.0.1:${port}`, SKEIN_TOKEN: "secret" } });
  const exit = runCli(["run", "--detach", "--", "true"], io);
  await expect.poll(() => io.text.stderr).not.toBe("");
  expect(io.text.stderr).toContain("trying again for 30 s");

  const back = createServer((_, response) => response.end(JSON.stringify(fakeJob())));
  back.listen(port, "127.0.0.1");
  expect(await exit).toBe(0);
  back.closeAllConnections();
  back.close();
});
