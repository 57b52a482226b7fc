// Opens one connection to PostgreSQL, with `sslmode` as libpq has it. Only this file loads the driver.

import type { ConnectionOptions } from "node:tls";
import type { Client, CustomTypesConfig } from "pg";
import type { Security } from "./database.ts";
import { DatabaseFailure } from "./errors.ts";
import type { PostgresPlace } from "./url.ts";

export interface Dialed {
  readonly client: Client;
  readonly security: Security;
}

/** The signal destroys the connection, also long after it was opened. */
export async function dial(place: PostgresPlace, signal: AbortSignal): Promise<Dialed> {
  const mode = place.host.startsWith("/") ? "disable" : place.sslMode;
  const hasTls = mode !== "disable" && mode !== "allow";
  try {
    return await attempt(place, hasTls, signal);
  } catch (error) {
    const { kind, code } = new DatabaseFailure(place.address, error);
    const mayChange = mode === "allow" || mode === "prefer";
    // A wrong password is not sent again without TLS.
    if (!mayChange || kind !== "refused" || code === "28P01" || code === "3D000") throw error;
    return attempt(place, !hasTls, signal).catch((second: unknown) => {
      // The server's own refusal says more than its lack of TLS, or than its demand for it.
      const next = new DatabaseFailure(place.address, second).code;
      throw code !== "" && (next === "" || (hasTls && next === "28000")) ? error : second;
    });
  }
}

async function attempt(place: PostgresPlace, hasTls: boolean, signal: AbortSignal) {
  const { default: pg } = await import("pg");
  signal.throwIfAborted();
  const { host, port, user, database, options, bindsChannel } = place;
  const { INT8, NUMERIC } = pg.types.builtins;
  const types: CustomTypesConfig = {
    getTypeParser: (id): unknown =>
      id === INT8 || id === NUMERIC ? Number : pg.types.getTypeParser(id),
  };
  // The driver binds the channel if it can, but never insists.
  const binding = { isOffered: false, isDone: false };
  const checkBinding = (holds: boolean): void => {
    if (!bindsChannel || holds) return;
    throw Object.assign(new Error("the server does not support channel binding"), {
      code: "UNBOUND",
    });
  };
  const password = (): string => {
    checkBinding(binding.isOffered);
    return place.password;
  };
  const login = { host, port, user, database, password, enableChannelBinding: bindsChannel };
  const session = { options, types, application_name: place.applicationName };
  // Gateways drop a connection that is silent for minutes, as a standby's for appends is.
  const probes = { keepAlive: true, keepAliveInitialDelayMillis: 30_000 };
  const client = new pg.Client({ ...login, ...session, ...probes, ssl: hasTls && tlsOf(place) });
  client.connection.on("authenticationSASL", ({ mechanisms }: { mechanisms: string[] }) => {
    binding.isOffered = hasTls && mechanisms.includes("SCRAM-SHA-256-PLUS");
  });
  client.connection.on("authenticationSASLFinal", () => (binding.isDone = true));
  const destroy = (): void => void client.connection.stream.destroy();
  client.on("error", destroy);
  signal.addEventListener("abort", destroy);
  try {
    await client.connect();
    checkBinding(binding.isDone);
    return { client, security: securityOf(place, hasTls) };
  } catch (error) {
    destroy();
    throw error;
  }
}

function tlsOf({ sslMode, tls }: PostgresPlace): ConnectionOptions {
  const anyName = sslMode === "verify-ca" && { checkServerIdentity: () => undefined };
  return { ...tls, ...anyName, rejectUnauthorized: sslMode.startsWith("verify") };
}

function securityOf({ host, sslMode, bindsChannel }: PostgresPlace, hasTls: boolean): Security {
  if (hasTls && (bindsChannel || sslMode.startsWith("verify"))) return "verified";
  if (/^(\/.*|localhost|127\.[\d.]+|::1)$/.test(host)) return "local";
  return hasTls ? "unverified" : "plain";
}
