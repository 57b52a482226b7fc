// Takes the masters and the token of a hosted worker from its options `url` and `token`, or from their variables.

import { SkeinError } from "../../protocol/errors.ts";
import { urlOfAddress } from "../../sdk/address.ts";
import { secretVariable } from "../../sdk/locate.ts";
import type { ClusterFinder, FinderHost } from "./cluster-finder.ts";
import { checkNotDatabase } from "./options.ts";
import type { ClusterAccess } from "./thread-wire.ts";
import type { HostedWorkerOptions } from "./types.ts";

const paths = process.getBuiltinModule("node:path");
const variables = ["SKEIN_URL", "SKEIN_TOKEN", "SKEIN_TOKEN_FILE"];

export class GivenFinder implements ClusterFinder {
  readonly source = "url";
  readonly #o: HostedWorkerOptions;
  readonly #host: FinderHost;
  #known: ClusterAccess | undefined;
  /** The variables at the first success. An application may delete its secrets once it has started. */
  #env: NodeJS.ProcessEnv | undefined;

  constructor(options: HostedWorkerOptions, host: FinderHost) {
    this.#o = options;
    this.#host = host;
  }

  async find(): Promise<ClusterAccess> {
    if (this.#known) return this.#known;
    const env = this.#env ?? process.env;
    this.#known = { masters: this.#masters(env), token: this.#token(env) };
    this.#env = Object.fromEntries(variables.map((name) => [name, env[name]]));
    // The file is read again later, when the application may have changed its directory.
    this.#env["SKEIN_TOKEN_FILE"] &&= paths.resolve(this.#env["SKEIN_TOKEN_FILE"]);
    return this.#known;
  }

  reach(): Promise<ClusterAccess> {
    return this.find();
  }

  /** The token's file may have been replaced. */
  lost(): void {
    this.#known = undefined;
  }

  #masters(env: NodeJS.ProcessEnv): string[] {
    const text = this.#o.url || env["SKEIN_URL"] || "";
    checkNotDatabase("SKEIN_URL", text);
    const addresses = text.match(/[^\s,]+/g);
    if (addresses) return [...new Set(addresses.map(urlOfAddress))];
    if (!("database" in this.#o)) throw this.#missing("address");
    throw new SkeinError("invalid", "The worker has no address: the option database is empty.", {
      hint: "Set its variable, such as DATABASE_URL, before createWorker is called.",
    });
  }

  #token(env: NodeJS.ProcessEnv): string {
    // Commands reject this combination, but an application that has both must keep starting.
    if (!this.#o.token && env["SKEIN_TOKEN"] && env["SKEIN_TOKEN_FILE"])
      this.#host.warn("The worker ignores SKEIN_TOKEN_FILE, because SKEIN_TOKEN is set too.");
    const given = this.#o.token || env["SKEIN_TOKEN"] || secretVariable(env, "SKEIN_TOKEN");
    const token = given?.trim();
    if (!token) throw this.#missing("token");
    if (/^[!-~]+$/.test(token)) return token;
    throw new SkeinError("invalid", "The token is malformed.", { hint: "Copy it again." });
  }

  #missing(what: string): SkeinError {
    return new SkeinError("invalid", `The worker has no ${what}.`, {
      hint: `Pass data: true for a local master, or database with the URL of the masters' PostgreSQL. Or set SKEIN_URL and SKEIN_TOKEN, which \`skein token create ${this.#o.app} --role app\` prints.`,
    });
  }
}
