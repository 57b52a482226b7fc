// Opens a connection between two members of one round, and refuses everybody else (R3).
//
// Between machines the connection is TLS with the round's key. On one machine it is plain TCP on loopback,
// which is several times faster. In both cases each side then proves that it has the key, and for which ranks:
//
//   caller   u8 version, u16 its rank, u16 the listener's rank, a nonce
//   listener a nonce, its proof
//   caller   its proof
//   listener one byte if it takes the connection (mesh.ts)

import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import type { Socket } from "node:net";
import { connect, createSecureContext, type SecureContext, TLSSocket } from "node:tls";
import { loopback } from "./gang.ts";

/** A TLS connection never begins with this byte. */
const version = 1;
const nonceBytes = 16;
const proofBytes = 32;
const helloBytes = 5 + nonceBytes;
let context: SecureContext | undefined;

/** The key differs for each job and round, whatever the secret is. */
export function roundKey(secret: string, job: string, attempt: number): Buffer {
  return createHmac("sha256", secret).update(`gang ${job} ${attempt}`).digest();
}

/** Uses TLS with a pre-shared key. A listener that presents a certificate instead is refused. */
export function encryptAsCaller(socket: Socket, key: Buffer): Socket {
  return connect({
    socket,
    secureContext: secureContext(),
    pskCallback: () => ({ psk: key, identity: "skein" }),
    checkServerIdentity: () => undefined,
  });
}

export function encryptAsListener(socket: Socket, key: Buffer): Socket {
  const options = { isServer: true, secureContext: secureContext(), pskCallback: () => key };
  return new TLSSocket(socket, options);
}

/** The context trusts no certificate authority. A pre-shared key needs a cipher suite with SHA-256. */
function secureContext(): SecureContext {
  const ciphers = "TLS_AES_128_GCM_SHA256";
  return (context ??= createSecureContext({ minVersion: "TLSv1.3", ciphers, ca: [] }));
}

/** Whether a new connection is plaintext, and is allowed to be. It consumes no bytes. */
export async function isPlain(socket: Socket): Promise<boolean> {
  const first = await read(socket, 1);
  socket.unshift(first);
  return first[0] === version && socket.remoteAddress?.replace("::ffff:", "") === loopback;
}

/** Resolves when the listener has taken the connection. */
export async function greet(socket: Socket, key: Buffer, from: number, to: number): Promise<void> {
  const hello = Buffer.concat([Buffer.alloc(5, version), randomBytes(nonceBytes)]);
  hello.writeUInt16BE(from, 1);
  hello.writeUInt16BE(to, 3);
  socket.write(hello);
  const nonce = await read(socket, nonceBytes);
  await expectProof(socket, proof(key, "listener", hello, nonce));
  socket.write(proof(key, "caller", hello, nonce));
  await read(socket, 1);
}

/** Returns the caller's rank. The caller then waits for `take`. */
export async function identify(socket: Socket, key: Buffer, rank: number): Promise<number> {
  const hello = await read(socket, helloBytes);
  if (hello[0] !== version || hello.readUInt16BE(3) !== rank) {
    throw new Error("the handshake is for a different version or rank");
  }
  const nonce = randomBytes(nonceBytes);
  socket.write(Buffer.concat([nonce, proof(key, "listener", hello, nonce)]));
  await expectProof(socket, proof(key, "caller", hello, nonce));
  return hello.readUInt16BE(1);
}

export function take(socket: Socket): void {
  socket.write(Uint8Array.of(version));
}

function proof(key: Buffer, side: "caller" | "listener", hello: Buffer, nonce: Buffer): Buffer {
  return createHmac("sha256", key).update(side).update(hello).update(nonce).digest();
}

async function expectProof(socket: Socket, expected: Buffer): Promise<void> {
  if (timingSafeEqual(await read(socket, proofBytes), expected)) return;
  throw new Error("the peer is not a member of this round");
}

/** Reads exactly `count` bytes, and leaves the rest in the socket. */
function read(socket: Socket, count: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const poll = () => {
      // Without an encoding, a socket yields Buffers.
      const bytes = socket.read(count) as Buffer | null;
      if (bytes === null && !socket.destroyed) return;
      socket.off("readable", poll).off("close", poll);
      if (bytes?.length === count) resolve(bytes);
      else reject(socket.errored ?? new Error("the peer closed the connection"));
    };
    socket.on("readable", poll).on("close", poll);
    poll();
  });
}
