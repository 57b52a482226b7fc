import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { formatToken } from "../../../protocol/access/token.ts";
import { SkeinError, toProblem } from "../../../protocol/errors.ts";
import type { AttemptFiles } from "./slot-files.ts";
import { processScope } from "./process-scope.ts";
import { SlotSkein } from "./slot-skein.ts";

/** An attempt whose master refuses every request with this error. */
async function refusedWith(error: SkeinError, onAsk = async () => {}): Promise<SlotSkein> {
  const problem = toProblem(error);
  const master = createServer((_request, response) => {
    response.writeHead(problem.status).end(JSON.stringify(problem));
  });
  await once(master.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(master.address() as AddressInfo).port}`;
  const pass = { job: 1, task: 0, attempt: 1 };
  const token = formatToken({ secret: new Uint8Array(32), pin: undefined, taskToken: pass });
  const files = { ask: () => onAsk().then(() => ({ url, token })) } as unknown as AttemptFiles;
  const attempt = new SlotSkein({
    scope: processScope,
    name: "film",
    traceparent: undefined,
    files,
  });
  onTestFinished(() => {
    attempt.end();
    master.close().closeAllConnections();
  });
  return attempt;
}

test.each([
  new SkeinError("attempt_over", "The attempt is over."),
  new SkeinError("unauthorized", "The task token has ended.", { ended: true }),
])(
  "an attempt that the masters have given up fails, although it catches: $message",
  async (error) => {
    const attempt = await refusedWith(error);
    await expect(attempt.skein.client.status()).rejects.toThrow(error.message);
    await expect(attempt.settle()).rejects.toThrow(error.message);
  },
);

test("an attempt that catches any other refusal succeeds", async () => {
  const attempt = await refusedWith(new SkeinError("not_found", "There is no such job."));
  await expect(attempt.skein.client.status()).rejects.toThrow("no such job");
  await expect(attempt.settle()).resolves.toBeUndefined();
});

test("a task token that the worker could not issue is requested again by the next call", async () => {
  const onAsk = vi.fn(async () => {}).mockRejectedValueOnce(new Error("too many open files"));
  const attempt = await refusedWith(new SkeinError("not_found", "There is no such job."), onAsk);
  await expect(attempt.skein.client.status()).rejects.toThrow("too many open files");
  await expect(attempt.skein.client.status()).rejects.toThrow("no such job");
});
