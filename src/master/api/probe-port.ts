// Listens on the platform's PORT for a master without a public address. It serves the probes in plain HTTP, and explains
// the missing setting to any other caller. No request reaches the API, because a router may expose this port to the
// internet.

import type { Log } from "../../lib/log.ts";
import { listenOn } from "../../lib/port/listen-on.ts";
import { asError } from "../../lib/as-error.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { Master } from "../wiring/parts.ts";
import { answerWhileStarting, createProbes, type AnswerProbe } from "./http/probes.ts";
import { sendRawProblem } from "./http/problems.ts";
import { closeServer, createHttpServer } from "./http/server.ts";

export interface ProbePort extends AsyncDisposable {
  serve(master: Master): void;
}

const onlyProbes = "PORT serves only /livez and /readyz, because this master has no public address";
const todo =
  "Unless applications share a private network with it, set SKEIN_PUBLIC_URL to this service's https:// address.";

/** The cluster works without this port, and on a laptop PORT may be the application's. So a failure is only a warning. */
export async function openProbePort(
  host: string | undefined,
  port: number,
  log: Log,
): Promise<ProbePort> {
  let answer: AnswerProbe = answerWhileStarting;
  const refusal = new SkeinError("not_found", `${onlyProbes}.`, { hint: todo });
  const server = createHttpServer(
    (request, response) => {
      if (!answer(request, response, false)) sendRawProblem(response, refusal, "private");
    },
    () => false,
  );
  try {
    await listenOn(server, host, port);
    server.on("error", (error) => log.warn("failed to accept a connection", { error }));
    log.warn(onlyProbes, { port, todo });
  } catch (error) {
    log.warn("the probes are not served on PORT", { why: asError(error).message });
  }
  return {
    serve: (master) => void (answer = createProbes(master)),
    [Symbol.asyncDispose]: () => closeServer(server),
  };
}
