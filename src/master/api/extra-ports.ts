// The ports that a master opens before it has loaded its state: the proxy or public port (D14), and a startup server on
// its own port (D15). A start on PostgreSQL may wait for the database or for a download, and a platform kills a container
// that fails /livez.

import type { IncomingMessage, RequestListener, Server } from "node:http";
import { systemClock } from "../../lib/clock.ts";
import { proxiedHeader } from "../../lib/http/request.ts";
import type { Log } from "../../lib/log.ts";
import { isPortTaken, listenOn } from "../../lib/port/listen-on.ts";
import type { ListenPlan } from "../../lib/port/listen-options.ts";
import { SharedPort } from "../../lib/port/shared-port.ts";
import { offersWebSocket } from "../../lib/port/upgrade-offers.ts";
import { certificateFor, newKey } from "../../lib/tls/certificate.ts";
import { SkeinError, withSkeinCode } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { sessionPath } from "../../protocol/messages.ts";
import { linkPath } from "../../protocol/routes/link.ts";
import { publicSessionPath } from "../workers/public-sessions.ts";
import { closeAfter } from "./http/lingering-close.ts";
import { resendHeaders } from "./http/not-leading.ts";
import { answerWhileStarting } from "./http/probes.ts";
import { sendRawProblem } from "./http/problems.ts";
import { isPublic, markProxied } from "./http/proxied.ts";
import { clientErrorHandler, closeServer, createHttpServer } from "./http/server.ts";

export class ExtraPorts implements AsyncDisposable {
  readonly #plan: ListenPlan;
  readonly #log: Log;
  readonly #proxy: { readonly port: number; readonly server: Server } | undefined;
  #api: Server | undefined;
  #startupServer: { close(): Promise<void> } | undefined;

  constructor(plan: ListenPlan, proxyPort: number | undefined, log: Log, publicUrl?: string) {
    this.#plan = plan;
    this.#log = log;
    if (proxyPort === undefined) return;
    if (proxyPort === plan.port) {
      throw new SkeinError("usage", `--proxy-port and --port are both ${proxyPort}.`, {
        hint: "Use a different port for --proxy-port, such as 7430.",
      });
    }
    this.#proxy = { port: proxyPort, server: this.#createProxyServer(publicUrl) };
  }

  #createProxyServer(publicUrl: string | undefined): Server {
    const port = publicUrl === undefined ? "proxy" : "public";
    const socketPaths = port === "public" ? [linkPath, sessionPath] : [linkPath];
    const listener: RequestListener = (request, response) => {
      markProxied(request, port);
      // By default, nginx holds a streamed response back until its buffer is full.
      response.setHeader(proxiedHeader, "1").setHeader("x-accel-buffering", "no");
      // A router may rewrite Host, and the dashboard would then look like a foreign page.
      if (publicUrl !== undefined && request.headers.origin === publicUrl)
        request.headers.host = new URL(publicUrl).host;
      if (this.#api) this.#api.emit("request", request, response);
      else notYet(request, response);
    };
    // Until the API is there, an upgrade gets the same refusal as any other request.
    const upgrades = (request: IncomingMessage) =>
      this.#api !== undefined &&
      socketPaths.includes(request.url ?? "") &&
      offersWebSocket(request);
    const server = createHttpServer(listener, upgrades);
    server.on("upgrade", (request, socket, head) => {
      markProxied(request, port);
      if (request.url === sessionPath) request.url = publicSessionPath;
      if (!this.#api?.emit("upgrade", request, socket, head)) socket.destroy();
    });
    return server.on("clientError", clientErrorHandler);
  }

  /** A port may still belong to a master that is shutting down. If it stays in use, a later step reports the error. */
  async openEarly(): Promise<void> {
    const unlessTaken = (error: unknown) => isPortTaken(error) || withSkeinCode(error);
    await this.#openProxy().catch(unlessTaken);
    if (this.#plan.port !== 0) await this.#openStartupServer().catch(unlessTaken);
  }

  /** Frees the master's own port. */
  async closeStartupServer(): Promise<void> {
    await this.#startupServer?.close();
    this.#startupServer = undefined;
  }

  /** Gives the requests of the proxy port to the API. */
  async serve(api: Server): Promise<void> {
    this.#api = api;
    await this.#openProxy().catch(withSkeinCode);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.closeStartupServer(), this.#proxy && closeServer(this.#proxy.server)]);
  }

  async #openProxy(): Promise<void> {
    if (!this.#proxy || this.#proxy.server.listening) return;
    const { server, port } = this.#proxy;
    const { host, hasTls } = this.#plan;
    await listenOn(server, host, port, { option: "--proxy-port" });
    server.on("error", (error) => this.#log.warn("failed to accept a connection", { error }));
    const todo = "Add --listen, unless the proxy runs on this machine.";
    if (!hasTls) this.#log.warn("proxy port is listening on loopback only", { port, todo });
  }

  /** Serves only probes. So to workers, clients and this master's own duplicate check, no master is running here yet. */
  async #openStartupServer(): Promise<void> {
    const { hasTls, host, port, certificate } = this.#plan;
    const http = createHttpServer((request, response) => {
      if (!answerWhileStarting(request, response)) request.socket.destroy();
    });
    if (!hasTls) {
      this.#startupServer = { close: () => closeServer(http) };
      return void (await listenOn(http, host, port));
    }
    // The cluster's key may still be in the database. A temporary key suffices, because probes do not verify
    // certificates.
    const key = newKey();
    const tls = certificate?.pair ?? { key, certificate: certificateFor(key) };
    const times = { clock: systemClock, silentMs: limits.silentConnectionMs };
    const shared = new SharedPort({ http, tls, lacksPinnedKey: true, log: this.#log, ...times });
    this.#startupServer = { close: () => shared.close().then(() => closeServer(http)) };
    await shared.listen(host, port);
  }
}

const notYet: RequestListener = (request, response) => {
  if (answerWhileStarting(request, response)) return;
  const hint =
    "Retry the request, and configure the proxy to check /readyz. The master's log shows what it is waiting for.";
  closeAfter(response);
  if (isPublic(request)) response.setHeaders(resendHeaders);
  const error = new SkeinError("unreachable", "This master is still starting.", { hint });
  sendRawProblem(response, error, "starting");
};
