/** A relay that leaves HTTP alone, and can cut links in the middle of a frame, reject them or silence them. */
import { Relay, textOf, type Chunk, type Connection, type Side } from "./relay.ts";

export class LinkRelay implements Disposable {
  /** Returns how many bytes of a link's chunk pass before the link is cut, or undefined to pass them all. */
  cutAt: (length: number, from: Side) => number | undefined = () => undefined;
  /** `rejects` responds as a proxy without WebSockets does. `swallows` drops all frames. */
  mode: "passes" | "rejects" | "swallows" = "passes";
  readonly seen = { connections: 0, upgrades: 0, pings: 0, chunks: 0, cuts: 0 };
  /** The paths that were requested on links. */
  readonly paths = new Set<string>();
  /** The tokens in the messages on links. */
  readonly tokens: string[] = [];
  /** The links with these tokens are never cut. */
  readonly spared = new Set<string>();
  readonly #tokens = new WeakMap<Connection, string>();
  /** The links that have carried a message. */
  readonly #used = new WeakSet<Connection>();
  readonly #relay: Relay;
  #resumed: Promise<void> | undefined;

  private constructor(relay: Relay) {
    this.#relay = relay;
    relay.tap = (chunk) => this.#resumed?.then(() => this.#carry(chunk)) ?? this.#carry(chunk);
    relay.greet = () => {
      this.seen.connections++;
      return "accept";
    };
  }

  /** `target` chooses a port on loopback for each connection. */
  static async open(target: () => number): Promise<LinkRelay> {
    return new LinkRelay(await Relay.open(target));
  }

  get port(): number {
    return this.#relay.port;
  }

  /** Accepts connections, but holds all bytes back, as a paused master does. Returns the function that ends that. */
  pause(): () => void {
    let resume = () => {};
    this.#resumed = new Promise((resolve) => (resume = resolve));
    return () => {
      this.#resumed = undefined;
      resume();
    };
  }

  silenceAll(): void {
    this.#relay.silenceAll();
  }

  hasLink(token: string): boolean {
    const open = [...this.#relay.connections];
    return open.some((one) => this.#used.has(one) && this.#tokens.get(one) === token);
  }

  #carry(chunk: Chunk): void {
    const { connection, kind, from, bytes, pass } = chunk;
    if (kind === "upgrade" && from === "client") {
      this.seen.upgrades++;
      this.#tokens.set(connection, /Bearer (\S+)/.exec(textOf(chunk))?.[1] ?? "");
      if (this.mode === "rejects") return connection.rejectUpgrade();
    }
    if (this.mode === "swallows" && (kind === "ping" || kind === "message")) return;
    if (kind === "ping") this.seen.pings++;
    if (kind !== "message") return pass();
    this.seen.chunks++;
    this.#used.add(connection);
    for (const [path] of textOf(chunk).matchAll(/(?<="path":")[^"?]+/g)) this.paths.add(path);
    this.tokens.push(...(textOf(chunk).match(/(?<="Bearer )[^"]+/g) ?? []));
    const isSpared = this.spared.has(this.#tokens.get(connection) ?? "");
    const length = isSpared ? undefined : this.cutAt(bytes.length, from);
    pass(0, length);
    if (length === undefined) return;
    this.seen.cuts++;
    connection.cut();
  }

  [Symbol.dispose](): void {
    this.#relay[Symbol.dispose]();
  }
}
