// skein invite [NAME]: prints the commands with which a machine or a person joins.

import type { Command } from "commander";
import type { ClusterOptions } from "../../connection/connection.ts";
import { linesOf, makeInvitation, type Invitation } from "../../connection/invitation.ts";
import type { Cli } from "../../invocation/cli.ts";
import {
  clusterOptions,
  described,
  jsonOption,
  oneOf,
  wholeNumber,
} from "../../invocation/options.ts";
import { lifetime, tokenName, tokenRoles, warnOfExposedSecrets } from "../../joining/terms.ts";
import { usageError } from "../../text/errors.ts";
import { between, plural } from "../../../text/format.ts";

interface InviteOptions extends ClusterOptions {
  readonly role?: Invitation["role"];
  readonly for?: number;
  readonly uses?: number;
}

const roles = [...tokenRoles, "master"];
const firstLineInstalls =
  "The first line installs Skein, if it is not installed yet. npm may need sudo.";
const privateOnly =
  "An invitation works only on the masters' private network. For the public URL, use `skein token create NAME`.";

export function defineInvite(invite: Command, cli: Cli): void {
  described(invite, "Print the commands that add a machine or a user to the cluster.", [
    "skein invite                            for any number of workers",
    "skein invite ana                        for Ana, as a submitter",
    "skein invite ben --role operator --for 1d",
    "skein invite --role master --uses 2",
  ]);
  jsonOption(invite)
    .argument("[name]", "the user to invite", tokenName)
    .option(
      "--role <role>",
      `${roles.join(", ")} (default: submitter with a name, otherwise worker)`,
      oneOf(...roles),
    )
    .option("--for <time>", "how long the invitation is valid (default: 1h)", lifetime)
    .option(
      "--uses <n>",
      "maximum number of uses (default: 1, or unlimited for workers)",
      wholeNumber(1, 1_000_000),
    );
  clusterOptions(invite).action(async (name: string | undefined, options: InviteOptions) => {
    const { role = name === undefined ? "worker" : "submitter", uses } = options;
    if (name === undefined && role !== "worker" && role !== "master") {
      throw usageError(
        "An invitation for a user requires a name.",
        `Run \`skein invite NAME --role ${role}\`.`,
      );
    }
    const client = await cli.client(options);
    const made = await makeInvitation(client, { name, role, uses, forMs: options.for });
    if (options.json) cli.json(made);
    else {
      const who =
        name === undefined
          ? `Paste this on each new ${role}.`
          : `This lets ${name} join as ${role}.`;
      const often =
        made.usesLeft === null
          ? ""
          : ` It can be used ${made.usesLeft === 1 ? "once" : plural(made.usesLeft, "time")}.`;
      cli.say(`${who} It expires in ${between(made.created, made.expires, cli.io.now())}.${often}`);
      cli.say(firstLineInstalls);
      if ((await client.whoami()).publicUrl !== undefined) cli.say(privateOnly);
      cli.print(`${linesOf(made).join("\n")}\n`);
    }
    if (role === "master") {
      cli.say(
        `${cli.err.symbols.warn} Anyone who uses this invitation gets the cluster's own token and key.`,
      );
    }
    await warnOfExposedSecrets(role, client, cli);
  });
}
