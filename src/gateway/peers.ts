// What the gateway knows about the other end of a client's connection.

import type { ServerResponse } from "node:http";
import { BlockList, isIP, type Socket } from "node:net";
import { isLoopback } from "../lib/tls/dialer.ts";
import { SkeinError } from "../protocol/errors.ts";

export interface Peer {
  readonly address: string;
  readonly isLocal: boolean;
  /** The peer is on this machine or listed in --trust, so its forwarding fields about the original client are trusted. */
  readonly isTrusted: boolean;
  readonly scheme: "http" | "https";
  /** The response that is being written. */
  response: ServerResponse | undefined;
  /** The number of its pipelined requests that are waiting. */
  pipelined: number;
}

export class Peers {
  readonly #trusted = new BlockList();
  readonly #known = new WeakMap<Socket, Peer>();

  /** `trust` holds addresses, and networks such as 10.0.0.0/8. */
  constructor(trust: readonly string[]) {
    for (const text of trust) {
      const [, address = "", bits] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
      const bitsMax = isIP(address) === 6 ? 128 : 32;
      if (isIP(address) === 0 || Number(bits ?? 0) > bitsMax) {
        throw new SkeinError("usage", `--trust: ${JSON.stringify(text)} is not an IP address.`, {
          hint: "Specify the load balancer's address, such as 10.0.0.5, or its network, such as 10.0.0.0/24.",
        });
      }
      this.#trusted.addSubnet(address, Number(bits ?? bitsMax), familyOf(address));
    }
  }

  of(socket: Socket): Peer {
    const known = this.#known.get(socket);
    if (known) return known;
    const address = (socket.remoteAddress ?? "unknown").replace(/^::ffff:(?=\d+\.)/, "");
    const isLocal = isLoopback(address);
    const peer: Peer = {
      address,
      isLocal,
      isTrusted: isLocal || this.#trusted.check(address, familyOf(address)),
      scheme: "encrypted" in socket ? "https" : "http",
      response: undefined,
      pipelined: 0,
    };
    this.#known.set(socket, peer);
    return peer;
  }
}

function familyOf(address: string): "ipv4" | "ipv6" {
  return address.includes(":") ? "ipv6" : "ipv4";
}
