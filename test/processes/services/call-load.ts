/**
 * A constant load of calls, sent as a load balancer in front of the gateways would send it. It passes a call to
 * another gateway only if the connection to the first one fails, so every error of a gateway is counted.
 */
import { Agent, request } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../tools.ts";

export interface FailedCall {
  readonly method: string;
  readonly id: number;
  /** The gateway's error code, or "gateway_lost" if the connection to the gateway broke. */
  readonly code: string;
  readonly text: string;
}

export class CallLoad implements AsyncDisposable {
  answered = 0;
  /** The safe calls that were sent to a second gateway, because the first died with them. */
  passedOn = 0;
  readonly failed: FailedCall[] = [];
  /** The replicas that have answered since the last `forget`: pid → version. */
  readonly replicas = new Map<number, number>();
  readonly #ports: () => readonly number[];
  readonly #agent = new Agent({ keepAlive: true });
  readonly #callers: Promise<void>[];
  #calls = 0;
  #runs = true;

  /** Every fourth call is a POST, which nobody may send again. */
  constructor(ports: () => readonly number[], callers = 8) {
    this.#ports = ports;
    this.#callers = Array.from({ length: callers }, async () => {
      while (this.#runs) await this.#call(++this.#calls);
    });
  }

  /** Waits until this many more calls have been answered. */
  async passes(count = 100): Promise<void> {
    const goal = this.answered + count;
    await until(() => this.answered >= goal);
  }

  /** The versions that answer from now on. */
  async versions(): Promise<number[]> {
    await this.passes(20);
    this.replicas.clear();
    await this.passes();
    return [...new Set(this.replicas.values())].toSorted((a, b) => a - b);
  }

  async #call(id: number): Promise<void> {
    const method = id % 4 === 0 ? "POST" : "GET";
    const ports = this.#ports();
    for (let tries = 0; ; tries++) {
      const port = ports[(Math.floor(id / 4) + tries) % ports.length] ?? 0;
      const failure = await this.#send(method, id, port);
      if (failure === undefined) return void this.answered++;
      const isUnsent = failure.text === "ECONNREFUSED";
      const mayPassOn = failure.code === "gateway_lost" && (isUnsent || method === "GET");
      if (!mayPassOn || tries === 2 * ports.length) {
        this.failed.push({ method, id, ...failure });
        return sleep(10);
      }
      if (!isUnsent) this.passedOn++;
    }
  }

  #send(method: string, id: number, port: number) {
    return new Promise<Pick<FailedCall, "code" | "text"> | undefined>((resolve) => {
      const lost = (error: NodeJS.ErrnoException) =>
        resolve({ code: "gateway_lost", text: error.code ?? error.message });
      const options = { host: "127.0.0.1", port, method, path: `/${id}`, agent: this.#agent };
      const call = request(options, (response) => {
        let text = "";
        response.on("data", (bytes: Buffer) => (text += bytes.toString()));
        response.on("error", lost).on("end", () => {
          const code = String(response.headers["skein-error"] ?? response.statusCode);
          if (response.statusCode !== 200) return resolve({ code, text });
          const [version = 0, pid = 0] = text.split(" ").map(Number);
          this.replicas.set(pid, version);
          resolve(undefined);
        });
      });
      call.on("error", lost).end();
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#runs = false;
    await Promise.all(this.#callers);
    this.#agent.destroy();
  }
}
