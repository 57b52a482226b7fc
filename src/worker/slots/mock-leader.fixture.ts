// Serves the requests that a slot makes with its attempt's task token.

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { formatToken } from "../../protocol/access/token.ts";
import { SkeinError, toProblem } from "../../protocol/errors.ts";
import type { SlotSupport } from "./parent/slot-support.ts";

export interface MockLeader extends Disposable, Pick<SlotSupport, "issueTaskToken"> {}

/** `answerTo` returns the response's JSON, or a `SkeinError`. */
export async function mockLeader(
  answerTo: (path: string, body: string) => unknown,
): Promise<MockLeader> {
  const server = createServer((request, response) => {
    const respond = (body: string) => {
      const answer = answerTo(request.url ?? "", body);
      const problem = answer instanceof SkeinError ? toProblem(answer) : undefined;
      response
        .writeHead(problem?.status ?? 200, { "skein-index": "0" })
        .end(JSON.stringify(problem ?? answer));
    };
    text(request).then(respond, () => response.destroy());
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const SKEIN_URL = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    issueTaskToken: async (taskToken) => {
      const SKEIN_TOKEN = formatToken({ secret: new Uint8Array(32), pin: undefined, taskToken });
      return { SKEIN_URL, SKEIN_TOKEN };
    },
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
}
