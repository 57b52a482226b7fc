/** A TCP relay on loopback. A test sees each chunk, and may delay it, cut its connection, or silence that. */
import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { connect as connectTls, TLSSocket, type SecureContext } from "node:tls";
import { linkPath } from "../../src/protocol/routes/link.ts";

export type Side = "client" | "master";

export interface Chunk {
  readonly connection: Connection;
  readonly from: Side;
  readonly bytes: Buffer;
  /** A `session` is a worker's WebSocket. An `upgrade` opens a link, which carries pings and messages. */
  readonly kind: "http" | "session" | "upgrade" | "ping" | "message";
  readonly arrivedAt: number;
  /** Forwards these bytes, or by default all. */
  readonly pass: (start?: number, end?: number) => void;
}

/** The later chunks of the same direction wait for the returned promise. */
type Tap = (chunk: Chunk) => void | Promise<void>;

export class Relay implements Disposable {
  tap: Tap = ({ pass }) => pass();
  /** Decides on each new connection, before any handshake. */
  greet: () => "accept" | "reset" | "ignore" = () => "accept";
  readonly connections = new Set<Connection>();
  readonly #sockets = new Set<Socket>();
  // A silent connection must not even respond to its client's FIN.
  readonly #server = createServer({ noDelay: true, allowHalfOpen: true });

  /** `target` chooses a port for each connection. With the cluster's key, the relay sees inside pinned TLS. */
  static async open(target: () => number, secureContext?: SecureContext): Promise<Relay> {
    const relay = new Relay();
    relay.#server.on("connection", (socket) => relay.#accept(socket, target, secureContext));
    await once(relay.#server.listen(0, "127.0.0.1"), "listening");
    return relay;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  cutAll(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Forgets the open connections, as a NAT does. New ones work. */
  silenceAll(): void {
    for (const connection of this.connections) connection.silence();
  }

  #accept(socket: Socket, target: () => number, secureContext: SecureContext | undefined): void {
    this.#own(socket);
    const greeting = this.greet();
    if (greeting === "reset") socket.resetAndDestroy();
    if (greeting !== "accept") return;
    const client = secureContext
      ? this.#own(new TLSSocket(socket, { isServer: true, secureContext }))
      : socket;
    const onward = this.#own(connect({ port: target(), host: "127.0.0.1", noDelay: true }));
    // The test's own master has a self-signed certificate.
    const master = secureContext
      ? this.#own(connectTls({ socket: onward, rejectUnauthorized: false }))
      : onward;
    const connection = new Connection({ client, master }, (chunk) => this.tap(chunk));
    this.connections.add(connection);
    client.on("close", () => this.connections.delete(connection));
  }

  #own(socket: Socket): Socket {
    this.#sockets.add(socket);
    return socket.on("error", () => {}).on("close", () => this.#sockets.delete(socket));
  }

  [Symbol.dispose](): void {
    this.#server.close();
    this.cutAll();
  }
}

/** Pings and pongs are shorter than any request or response. */
const pingBytesMax = 10;

export class Connection {
  readonly #sockets: Readonly<Record<Side, Socket>>;
  #stage: "http" | "session" | "upgrade" | "link" = "http";
  #carries = true;

  constructor(sockets: Readonly<Record<Side, Socket>>, tap: Tap) {
    this.#sockets = sockets;
    this.#carry("client", sockets.master, tap);
    this.#carry("master", sockets.client, tap);
  }

  /** Closes both sides, after the bytes that have passed. */
  cut(): void {
    this.silence();
    for (const socket of Object.values(this.#sockets)) socket.destroySoon();
  }

  /** Neither side receives anything more, or learns that the other has closed. */
  silence(): void {
    this.#carries = false;
  }

  /** Responds as a proxy without WebSockets does. */
  rejectUpgrade(): void {
    this.respond("HTTP/1.1 404 Not Found\r\n\r\n");
  }

  /** Responds in the master's place, as a router does. */
  respond(response: string): void {
    this.#sockets.client.write(response);
    this.cut();
  }

  #carry(from: Side, to: Socket, tap: Tap): void {
    let queue = Promise.resolve();
    const inOrder = (act: () => void | Promise<void>) => {
      queue = queue.then(() => (this.#carries ? act() : undefined));
    };
    this.#sockets[from].on("data", (bytes: Buffer) => {
      const [kind, arrivedAt] = [this.#kindOf(from, bytes), performance.now()];
      const pass = (start?: number, end?: number) => {
        if (this.#carries) to.write(bytes.subarray(start, end));
      };
      inOrder(() => tap({ connection: this, from, bytes, kind, arrivedAt, pass }));
    });
    for (const event of ["end", "close"])
      this.#sockets[from].on(event, () => inOrder(() => this.cut()));
  }

  #kindOf(from: Side, bytes: Buffer): Chunk["kind"] {
    if (this.#stage === "link") return bytes.length > pingBytesMax ? "message" : "ping";
    if (this.#stage === "http" && from === "client") {
      if (bytes.includes(`GET ${linkPath} `)) this.#stage = "upgrade";
      if (bytes.includes("GET /v1/session")) this.#stage = "session";
    }
    const kind = this.#stage;
    if (kind === "upgrade" && from === "master")
      this.#stage = bytes.includes("HTTP/1.1 101") ? "link" : "http";
    return kind;
  }
}

/** Returns a chunk's text. A client masks its frames (RFC 6455), and small ones do not span chunks. */
export function textOf({ kind, from, bytes }: Chunk): string {
  if (kind !== "message" || from === "master") return bytes.toString();
  let text = "";
  for (let rest = bytes; rest.length > pingBytesMax;) {
    const short = rest.readUInt8(1) & 0x7f;
    const [start, length] = short < 126 ? [6, short] : [8, rest.readUInt16BE(2)];
    const mask = rest.subarray(start - 4, start);
    const payload = rest.subarray(start, start + length);
    text += Buffer.from(payload.map((byte, i) => byte ^ mask.readUInt8(i % 4))).toString();
    rest = rest.subarray(start + length);
  }
  return text;
}
