// Opens TLS connections to the owner of a pinned key (D5).
//
// A client that knows only the pin first opens a connection on which it sends nothing. The handshake proves
// that the other side owns its key. If that key fits the pin, the client trusts exactly this certificate, and
// opens all further connections with Node's normal checks. Sessions are never resumed, because Node skips the
// name check on them. Each certificate is also compared here, because an application may have patched node:tls to
// add authorities or to skip its checks.

import { readFile } from "node:fs/promises";
import { isIP } from "node:net";
import { connect as connectTls, createSecureContext } from "node:tls";
import type { ConnectionOptions, SecureContext, TLSSocket } from "node:tls";
import { fixedServerName, pinOf } from "./certificate.ts";
import { DialRefused, whenConnected, unmocked, unpinnedSockets, type Endpoint } from "./opening.ts";

export interface Trusted {
  /** The pin in the token. */
  readonly pin?: string | undefined;
  /** For the cluster's own token: `tls.pem` in its data directory. The file may appear later, or never. */
  readonly certificateFile?: string | undefined;
}

/** The certificate that was last seen with the pinned key, and a context that trusts only that one. */
interface Known {
  readonly certificate: string;
  readonly context: SecureContext;
}

const minVersion = "TLSv1.3";

export class TlsDialer {
  readonly #trusted: Trusted;
  #known: Known | undefined;

  constructor(trusted: Trusted) {
    this.#trusted = trusted;
  }

  async dial(endpoint: Endpoint): Promise<TLSSocket> {
    const known = this.#known;
    if (known) {
      const socket = connectPinned(endpoint, known.context);
      try {
        await whenConnected(socket, "secureConnect", endpoint);
        if (certificateOf(socket) === known.certificate) return socket;
        socket.destroy();
      } catch (error) {
        // A new first contact distinguishes another server from a new certificate for the same key.
        if (!socket.authorizationError && !isTlsError(error)) throw error;
      }
    }
    const pin = this.#trusted.pin ?? (await pinInFile(this.#trusted.certificateFile));
    if (pin === undefined) return dialByAuthority(endpoint);
    const certificate = await firstContact(endpoint, pin);
    const context = createSecureContext({ ca: certificate, minVersion });
    this.#known = { certificate, context };
    const socket = await whenConnected(connectPinned(endpoint, context), "secureConnect", endpoint);
    if (certificateOf(socket) === certificate) return socket;
    socket.destroy();
    throw otherKey(endpoint);
  }
}

function connect(options: ConnectionOptions): TLSSocket {
  return unmocked(() => connectTls(options));
}

function certificateOf(socket: TLSSocket): string | undefined {
  try {
    return socket.getPeerX509Certificate()?.toString();
  } catch {
    socket.destroy();
    throw new DialRefused(
      "usage",
      "The master's key cannot be verified, because node:tls returned no real connection. The token was not sent.",
      "If a library in this process mocks sockets, make it bypass the masters and 127.0.0.1.",
    );
  }
}

/** `rejectUnauthorized` is set explicitly. Otherwise NODE_TLS_REJECT_UNAUTHORIZED=0 would expose the token to any server. */
function connectPinned({ host, port }: Endpoint, secureContext: SecureContext): TLSSocket {
  const servername = fixedServerName;
  return connect({ host, port, servername, secureContext, rejectUnauthorized: true });
}

async function pinInFile(file: string | undefined): Promise<string | undefined> {
  if (file === undefined) return undefined;
  try {
    return pinOf(await readFile(file, "utf8"));
  } catch (error) {
    if (codeOf(error) === "ENOENT") return undefined;
    throw new DialRefused(
      "usage",
      `The certificate in ${file} cannot be read (${codeOf(error)}). The token was not sent.`,
      "Start this directory's master with --listen, which rewrites the file.",
    );
  }
}

async function dialByAuthority(endpoint: Endpoint): Promise<TLSSocket> {
  const { host, port, name } = endpoint;
  const named = isIP(host) === 0 && { servername: host };
  const socket = connect({ host, port, ...named, rejectUnauthorized: true });
  unpinnedSockets.add(socket);
  return whenConnected(socket, "secureConnect", endpoint).catch((error: Error) => {
    if (!socket.authorizationError) throw error;
    throw new DialRefused(
      "other_cluster",
      `The certificate of ${name} is not trusted (${codeOf(error)}), and this token has no pin. ` +
        "The token was not sent.",
      "Use a token from `skein invite` or `skein token create`. " +
        "With the masters' SKEIN_TOKEN, a command also needs their SKEIN_KEY. " +
        "For a proxy, add your company's CA certificate to NODE_EXTRA_CA_CERTS.",
    );
  });
}

/** Returns the other side's certificate if its key fits the pin. */
async function firstContact(endpoint: Endpoint, pin: string): Promise<string> {
  const { host, port, name } = endpoint;
  const servername = fixedServerName;
  const socket = connect({ host, port, servername, minVersion, rejectUnauthorized: false });
  await whenConnected(socket, "secureConnect", endpoint).catch((error: unknown) => {
    if (!isTlsError(error)) throw error;
    throw new DialRefused(
      "other_cluster",
      `${name} responded, but not with TLS 1.3 as a Skein master would. The token was not sent.`,
      "Check the address and the port, and that the master was started with --listen.",
    );
  });
  const certificate = certificateOf(socket);
  socket.destroy();
  if (certificate !== undefined && pinOf(certificate) === pin) return certificate;
  throw otherKey(endpoint);
}

function otherKey({ name }: Endpoint): DialRefused {
  return new DialRefused(
    "other_cluster",
    `${name} does not have the key that this token expects. It is a different cluster, or a proxy is intercepting TLS. ` +
      "The token was not sent.",
    "Check the address and the token. If the cluster has a new key, ask for a new invitation. " +
      "If a proxy decrypts TLS, exempt this address or use " +
      "`skein token create --via`.",
  );
}

function isTlsError(error: unknown): boolean {
  return /^(ERR_SSL_|EPROTO$)/.test(codeOf(error));
}

function codeOf(error: unknown): string {
  return error instanceof Error && "code" in error ? String(error.code) : "";
}
