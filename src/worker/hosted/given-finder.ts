// Takes the masters and the token of a hosted worker from its options `url` and `token`, or from their variables.

import { resolveCluster } from "../../client/resolver.ts";
import { taskTokenUrlName } from "../../protocol/access/token.ts";
import { invalid } from "../../protocol/errors.ts";
import { variablesOf } from "../../sdk/secret-variable.ts";
import type { ClusterFinder } from "./cluster-finder.ts";
import type { ClusterAccess } from "./thread-wire.ts";
import type { HostedWorkerOptions } from "./types.ts";

const paths = process.getBuiltinModule("node:path");
const variables = ["SKEIN_URL", "SKEIN_TOKEN", "SKEIN_TOKEN_FILE", taskTokenUrlName];

export class GivenFinder implements ClusterFinder {
  readonly source = "url";
  readonly #o: HostedWorkerOptions;
  #known: ClusterAccess | undefined;
  /** The variables at the first success. An application may delete its secrets once it has started. */
  #env: NodeJS.ProcessEnv | undefined;

  constructor(options: HostedWorkerOptions) {
    this.#o = options;
  }

  async find(): Promise<ClusterAccess> {
    if (this.#known) return this.#known;
    const env = this.#env ?? process.env;
    if ("database" in this.#o && !this.#o.url && !env["SKEIN_URL"]) {
      throw invalid(
        "The worker has no address: the option database is empty.",
        "Set its variable, such as DATABASE_URL, before createWorker is called.",
      );
    }
    this.#known = resolveCluster(this.#o, variablesOf(env), {
      name: "The worker",
      hint: `Pass data: true for a local master, or database with the URL of the masters' PostgreSQL. Or set SKEIN_URL and SKEIN_TOKEN, which \`skein token create ${this.#o.app} --role app\` prints.`,
    });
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
}
