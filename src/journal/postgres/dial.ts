// Opens one connection to PostgreSQL, with `sslmode` as libpq has it. Only this file loads the driver.

import { isIP } from "node:net";
import { checkServerIdentity, type ConnectionOptions } from "node:tls";
import type { Client, CustomTypesConfig } from "pg";
import type { Security } from "./database.ts";
import { DatabaseFailure, failureKindOf } from "./errors.ts";
import type { AuthMethod, Endpoint, PostgresConfig } from "./url.ts";

export interface Dialed {
  readonly client: Client;
  readonly security: Security;
}

export interface DialOptions {
  /** Destroys the connection, also long after it was opened. */
  readonly signal: AbortSignal;
  /**
   * Called when the server refuses a login, but not if it is merely starting or has no free connection. A login that is
   * refused with and without TLS counts twice only if it has sent a password both times, which is what poolers count.
   */
  readonly onRefusal: () => void;
}

interface AttemptOptions extends Pick<DialOptions, "signal"> {
  readonly onRefusal: (hasSentPassword: boolean) => void;
}

type Target = PostgresConfig & Endpoint;

export async function dial(config: Target, { signal, onRefusal }: DialOptions): Promise<Dialed> {
  const sentPasswords: boolean[] = [];
  const options: AttemptOptions = {
    signal,
    onRefusal(hasSentPassword) {
      if (sentPasswords.push(hasSentPassword) === 1 || sentPasswords.every(Boolean)) onRefusal();
    },
  };
  const mode = (config.hostAddress ?? config.host).startsWith("/") ? "disable" : config.sslMode;
  const hasTls = mode !== "disable" && mode !== "allow";
  try {
    return await attempt(config, hasTls, options);
  } catch (error) {
    const { kind, code } = new DatabaseFailure(config.address, error);
    const mayChange = mode === "allow" || mode === "prefer";
    // A wrong password is not sent again without TLS.
    if (!mayChange || kind !== "refused" || code === "28P01" || code === "3D000") throw error;
    return attempt(config, !hasTls, options).catch((second: unknown) => {
      // The server's own refusal is more informative than an error that it lacks or requires TLS.
      const next = new DatabaseFailure(config.address, second).code;
      throw code !== "" && (next === "" || (hasTls && next === "28000")) ? error : second;
    });
  }
}

async function attempt(config: Target, hasTls: boolean, { signal, onRefusal }: AttemptOptions) {
  const { default: pg } = await import("pg");
  signal.throwIfAborted();
  const { hostAddress: host = config.host, port, user, database, options, bindsChannel } = config;
  const { INT8, NUMERIC } = pg.types.builtins;
  const types: CustomTypesConfig = {
    getTypeParser: (id): unknown =>
      id === INT8 || id === NUMERIC ? Number : pg.types.getTypeParser(id),
  };
  // The driver uses channel binding if it is available, but cannot require it.
  const binding = { isBegun: false, isOffered: false, isDone: false };
  let method: AuthMethod = "none";
  const checkLogin = (isBound: boolean): void => {
    if (bindsChannel && !isBound) throw unmet("the server does not support channel binding");
    if (config.authMethods.includes(method)) return;
    throw unmet(`the server uses the authentication method "${method}", which the URL forbids`);
  };
  const password = (): string => {
    checkLogin(binding.isOffered);
    return config.password;
  };
  const login = { host, port, user, database, password, enableChannelBinding: bindsChannel };
  const session = { options, types, application_name: config.applicationName };
  // Network gateways drop a connection that is idle for minutes, as a standby's connection for appends is.
  const probes = { keepAlive: true, keepAliveInitialDelayMillis: 30_000 };
  const client = new pg.Client({ ...login, ...session, ...probes, ssl: hasTls && tlsOf(config) });
  client.connection.on("authenticationSASL", ({ mechanisms }: { mechanisms: string[] }) => {
    [method, binding.isBegun] = ["scram-sha-256", true];
    binding.isOffered = hasTls && mechanisms.includes("SCRAM-SHA-256-PLUS");
  });
  client.connection.on("authenticationSASLFinal", () => (binding.isDone = true));
  client.connection.on("authenticationCleartextPassword", () => (method = "password"));
  client.connection.on("authenticationMD5Password", () => (method = "md5"));
  const destroy = (): void => void client.connection.stream.destroy();
  client.on("error", destroy);
  signal.addEventListener("abort", destroy);
  try {
    await client.connect();
    // A server that skips the end of the exchange has not proved that it knows the password.
    if (binding.isBegun && !binding.isDone) method = "none";
    checkLogin(binding.isDone);
    return { client, security: securityOf(config, hasTls) };
  } catch (error) {
    destroy();
    if (error instanceof pg.DatabaseError && failureKindOf(error) === "refused")
      onRefusal(method !== "none");
    throw error;
  }
}

function unmet(message: string): Error {
  return Object.assign(new Error(message), { code: "UNMET" });
}

function tlsOf({ host, hostAddress, sslMode, tls }: Target): ConnectionOptions {
  const named: ConnectionOptions | false = hostAddress !== undefined && {
    ...(isIP(host) === 0 && { servername: host }),
    checkServerIdentity: (_, certificate) => checkServerIdentity(host, certificate),
  };
  const anyName = sslMode === "verify-ca" && { checkServerIdentity: () => undefined };
  return { ...tls, ...named, ...anyName, rejectUnauthorized: sslMode.startsWith("verify") };
}

function securityOf(config: Target, hasTls: boolean): Security {
  const { hostAddress: host = config.host, sslMode, bindsChannel } = config;
  if (hasTls && (bindsChannel || sslMode.startsWith("verify"))) return "verified";
  if (/^(\/.*|localhost|127\.[\d.]+|::1)$/.test(host)) return "local";
  return hasTls ? "unverified" : "plain";
}
