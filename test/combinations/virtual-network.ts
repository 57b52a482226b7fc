// Replaces the TCP of this thread with streams in memory, so that Skein's HTTP and WebSockets run in virtual time.
// Like virtual-time.ts, it takes effect when it is imported.

import { EventEmitter } from "node:events";
import net from "node:net";
import { Duplex } from "node:stream";
import { randomFor, virtual } from "./virtual-time.ts";

/** Each connection keeps one of these, so a message can overtake those of other connections. */
const latenciesMs = [1, 1, 2, 5, 20];

const servers = new Map<number, VirtualServer>();
/** Ports are not reused between seeds, because Skein caches by address. */
let lastPort = 10_000;

/** Withholds what travels to a server, or from it. As TCP would, it delivers that when it heals. */
export interface Partition {
  readonly direction: "inbound" | "outbound";
  /** Connections whose first request contains this text are not affected. */
  readonly spares?: string | undefined;
  /** If set, only connections whose first request contains this text are affected. */
  readonly only?: string;
}

class VirtualSocket extends Duplex {
  readonly remoteAddress = "127.0.0.1";
  readonly remotePort = 1;
  readonly #timeline = virtual.timeline;
  readonly #latencyMs: number;
  peer: VirtualSocket | undefined;
  /** Node's HTTP server uses the name `server`. */
  listener: VirtualServer | undefined;
  isAccepted = false;
  firstBytes: Buffer | undefined;

  constructor(latencyMs: number) {
    super({ allowHalfOpen: false });
    this.#latencyMs = latencyMs;
  }

  override _read(): void {}

  override _writev(chunks: { chunk: Buffer }[], done: () => void): void {
    const bytes = Buffer.concat(chunks.map(({ chunk }) => chunk));
    this.firstBytes ??= bytes;
    this.#deliver((peer) => peer.push(bytes));
    done();
  }

  override _final(done: () => void): void {
    this.#deliver((peer) => peer.push(null));
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#deliver((peer) => peer.destroy());
    done(error);
  }

  destroySoon(): void {
    this.end(() => this.destroy());
  }

  #deliver(arrive: (peer: VirtualSocket) => void): void {
    const deliver = () => {
      if (this.peer?.destroyed === false) arrive(this.peer);
    };
    this.#timeline.after(this.#latencyMs, "", () => {
      if (this.#isPartitioned) this.listener?.withheld.push(deliver);
      else deliver();
    });
  }

  get #isPartitioned(): boolean {
    const { direction, spares, only } = this.listener?.partition ?? {};
    if (direction !== (this.isAccepted ? "outbound" : "inbound")) return false;
    const request = (this.isAccepted ? this.peer : this)?.firstBytes;
    if (only !== undefined) return request?.includes(only) === true;
    return spares === undefined || !request?.includes(spares);
  }

  // Only Skein's own timers notice a silent connection here.
  readonly setTimeout = () => this;
  readonly setKeepAlive = () => this;
  readonly setNoDelay = () => this;
  readonly ref = () => this;
  readonly unref = () => this;
}

export class VirtualServer extends EventEmitter {
  partition: Partition | undefined;
  readonly withheld: (() => void)[] = [];
  readonly #sockets: Duplex[] = [];
  #port = 0;

  constructor(accept: (socket: Duplex) => void) {
    super();
    this.on("connection", (socket: Duplex) => {
      this.#sockets.push(socket);
      accept(socket);
    });
  }

  listen(port: number): this {
    this.#port = port || ++lastPort;
    servers.set(this.#port, this);
    process.nextTick(() => this.emit("listening"));
    return this;
  }

  address(): { readonly port: number } {
    return { port: this.#port };
  }

  heal(): void {
    this.partition = undefined;
    for (const deliver of this.withheld.splice(0)) deliver();
  }

  /** Also cuts its connections. */
  close(): void {
    servers.delete(this.#port);
    for (const socket of this.#sockets.splice(0)) socket.destroy();
  }
}

export function closeAllServers(): void {
  for (const server of servers.values()) server.close();
}

function connect({ port }: { readonly port: number }): Duplex {
  const latencyMs = randomFor("network").pick(latenciesMs);
  const near = new VirtualSocket(latencyMs);
  virtual.timeline.after(latencyMs, "", () => {
    if (near.destroyed) return;
    const server = servers.get(port);
    if (!server)
      return void near.destroy(Object.assign(new Error("refused"), { code: "ECONNREFUSED" }));
    near.peer = new VirtualSocket(latencyMs);
    near.listener = server;
    Object.assign(near.peer, { peer: near, listener: server, isAccepted: true });
    server.emit("connection", near.peer);
    near.emit("connect");
  });
  return near;
}

Object.assign(net, {
  connect,
  createServer: (_options: object, accept: (socket: Duplex) => void) => new VirtualServer(accept),
});
net.Socket.prototype.connect = () => {
  throw new Error("a run in virtual time must not open a real connection");
};
