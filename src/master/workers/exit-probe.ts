// Probes a worker's own port, so that its exit is confirmed without waiting for the silence timeout.

import { connect, isIP } from "node:net";
import { isLoopback } from "../../lib/tls/dialer.ts";
import { limits } from "../../protocol/limits.ts";
import type { SessionsPorts } from "./session-ports.ts";

/**
 * Dials a worker's port to learn whether its process is alive (W5). Only workers on the master's `own` network are
 * dialed. Behind a tunnel or in a container, the address leads to a different host, whose refusal would make a live
 * worker look dead. Those workers are judged by silence alone.
 */
export function exitDial(own: string): SessionsPorts["dial"] {
  return ({ address, network }, done) => {
    if (address === "" || own === "" || network !== own) return done(true);
    dialTwice(address, done);
  };
}

/**
 * Reports false once the port has refused twice in a row. Anything else counts as an answer, but one answer
 * is not enough: a dying process closes its sockets one by one, so its port may outlive its session.
 */
export function dialTwice(address: string, done: (answers: boolean) => void): void {
  const at = address.lastIndexOf(":");
  const host = address.slice(0, at).replace(/^\[|\]$/g, "");
  const port = Number(address.slice(at + 1));
  // The worker chose this address. It must neither send the master to another host nor make `connect` throw.
  const isPort = Number.isInteger(port) && port > 0 && port <= 65_535;
  if (!isPort || isIP(host) === 0 || !isLoopback(host)) return done(true);
  let refusals = 0;
  let answers = 0;
  const dial = () =>
    refuses(host, port, (refused) => {
      refusals = refused ? refusals + 1 : 0;
      answers += refused ? 0 : 1;
      if (refusals === 2) return done(false);
      if (answers === answersMax) return done(true);
      setTimeout(dial, limits.exitDialMs / 3).unref();
    });
  dial();
}

/** This many dials take about a second, which is longer than a process takes to die. */
const answersMax = 8;

function refuses(host: string, port: number, done: (refused: boolean) => void): void {
  const socket = connect({ host, port });
  let told = false;
  const settle = (refused: boolean) => {
    if (told) return;
    told = true;
    socket.destroy();
    done(refused);
  };
  socket.setTimeout(limits.exitDialMs, () => settle(false));
  socket.on("connect", () => settle(false));
  socket.on("error", (error: NodeJS.ErrnoException) => settle(error.code === "ECONNREFUSED"));
}
