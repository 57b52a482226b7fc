/** A TCP relay that recognizes links, and can cut them in the middle of a frame, reject them or silence them. */
import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { linkPath } from "../../src/protocol/routes/link.ts";

export class LinkRelay implements Disposable {
  /** Returns how many bytes of a link's chunk pass before the link is cut, or undefined to pass them all. */
  cutAt: (length: number, from: "client" | "master") => number | undefined = () => undefined;
  /** `rejects` responds as a proxy without WebSockets does. `swallows` drops all frames. */
  mode: "passes" | "rejects" | "swallows" = "passes";
  readonly seen = { upgrades: 0, chunks: 0, cuts: 0 };
  /** The links with these tokens are never cut. */
  readonly spared = new Set<string>();
  /** The token of each open link that has carried a message. */
  readonly #used = new Map<Socket, string>();
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer({ noDelay: true }, (near) => this.#accept(near));
  readonly #target: () => number;

  private constructor(target: () => number) {
    this.#target = target;
  }

  /** `target` chooses a port on loopback for each connection. */
  static async open(target: () => number): Promise<LinkRelay> {
    const relay = new LinkRelay(target);
    await once(relay.#server.listen(0, "127.0.0.1"), "listening");
    return relay;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  hasLink(token: string): boolean {
    return [...this.#used.values()].includes(token);
  }

  #accept(near: Socket): void {
    const far = connect({ port: this.#target(), host: "127.0.0.1", noDelay: true });
    let stage: "http" | "upgrading" | "link" | "cut" = "http";
    let token = "";
    const carry = (from: "client" | "master", to: Socket, bytes: Buffer) => {
      if (to.destroyed || stage === "cut" || (stage === "link" && this.mode === "swallows")) return;
      // Pings and pongs are shorter than any request or response.
      const isMessage = stage === "link" && bytes.length > 10;
      const mayCut = isMessage && !this.spared.has(token);
      const length = mayCut ? this.cutAt(bytes.length, from) : undefined;
      if (isMessage) {
        this.seen.chunks++;
        this.#used.set(to, token);
      }
      if (length === undefined) return void to.write(bytes);
      stage = "cut";
      this.seen.cuts++;
      to.end(bytes.subarray(0, length), () => to.destroy());
    };
    near.on("data", (bytes: Buffer) => {
      if (stage === "http" && bytes.includes(`GET ${linkPath} `)) {
        stage = "upgrading";
        this.seen.upgrades++;
        token = /Bearer (\S+)/.exec(bytes.toString())?.[1] ?? "";
        if (this.mode === "rejects") return void near.end("HTTP/1.1 404 Not Found\r\n\r\n");
      }
      carry("client", far, bytes);
    });
    far.on("data", (bytes: Buffer) => {
      carry("master", near, bytes);
      if (stage === "upgrading") stage = bytes.includes("HTTP/1.1 101") ? "link" : "http";
    });
    for (const socket of [near, far]) {
      this.#sockets.add(socket.on("error", () => {}));
      socket.on("close", () => {
        this.#sockets.delete(socket);
        this.#used.delete(near);
        this.#used.delete(far);
        (socket === near ? far : near).destroySoon();
      });
    }
  }

  [Symbol.dispose](): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }
}
