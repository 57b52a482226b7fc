// skein secrets: prints a new set of secrets. It makes the key itself, so the tokens have their pin before any
// master has run.

import { createPrivateKey } from "node:crypto";
import type { Command } from "commander";
import { newKey, pinOf } from "../../../lib/tls/certificate.ts";
import { newToken } from "../../../protocol/access/token.ts";
import type { Cli } from "../../invocation/cli.ts";
import { described, jsonOption, showOptions } from "../../invocation/options.ts";

export function defineSecrets(command: Command, cli: Cli): void {
  described(
    command,
    "Generate secrets for a containerized cluster. No running cluster is needed.",
    ["(umask 077; skein secrets > skein.env)", "skein secrets --json"],
  );
  showOptions(jsonOption(command)).action(async ({ json }: { readonly json?: boolean }) => {
    const { newOwnToken } = await import("../../../master/storage/disk/token.ts");
    const key = newKey();
    const secrets = {
      SKEIN_TOKEN: newOwnToken(),
      SKEIN_KEY: createPrivateKey(key)
        .export({ type: "pkcs8", format: "der" })
        .toString("base64url"),
      SKEIN_WORKER_TOKEN: newToken(pinOf(key)),
      SKEIN_GATEWAY_TOKEN: newToken(pinOf(key)),
    };
    if (json) return cli.json(secrets);
    for (const [name, value] of Object.entries(secrets)) cli.print(`${name}=${value}\n`);
    cli.say("Set all four on every master. A worker or gateway needs only its own token.");
  });
}
