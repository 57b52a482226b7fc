// Turns the body of a PATCH into the change that the core decides: routes are parsed, and secrets are sealed.

import type { SetServiceRequest } from "../../../core/services/change.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { Code } from "../../../protocol/model.ts";
import { envNamePattern, parseRoute, routeText } from "../../../protocol/services/names.ts";
import { seal } from "../../access/sealing.ts";
import type { Call } from "../http/handler.ts";
import { checkWorkingDirectory } from "../jobs/submit-body.ts";
import { hashLayers } from "../jobs/environment.ts";

type Body = Call<"setService">["body"];
type Change = SetServiceRequest["change"];

/** @throws SkeinError `invalid` */
export function toChange(body: Body, clusterToken: string): Change {
  const { code, env, routes, environment, ...rest } = body;
  if (environment && !code) {
    const hint = "Send the code too, or omit both to leave them unchanged.";
    throw new SkeinError("invalid", "An environment must be deployed together with its code.", {
      hint,
    });
  }
  if (code) checkCode(code);
  // The variables of a command are secrets too, so they must not reach the journal as part of the code.
  const variables = { ...(code?.kind === "command" && code.env), ...env };
  const parsed = routes?.map(parseRoute);
  return {
    ...rest,
    ...(environment && environmentChange(environment)),
    ...(code && { code: code.kind === "command" ? { ...code, env: {} } : code }),
    ...(Object.keys(variables).length > 0 && { env: sealed(variables, clusterToken) }),
    ...(parsed && { routes: [...new Map(parsed.map((one) => [routeText(one), one])).values()] }),
  };
}

function environmentChange({ required, ...sent }: NonNullable<Body["environment"]>): Change {
  return { environment: hashLayers(sent), tools: required };
}

function checkCode(code: Code): void {
  if (code.kind !== "command") return;
  if (code.stdin !== "none" || code.pieces !== undefined || code.fill !== undefined) {
    throw new SkeinError("invalid", "A service's command cannot have input.", {
      hint: "Omit stdin, pieces and fill.",
    });
  }
  if (code.argv[0] === "" || code.argv.some((word) => word.includes("\0"))) {
    throw new SkeinError("invalid", "A command needs a program, and cannot contain a NUL byte.");
  }
  checkWorkingDirectory(code);
}

function sealed(variables: Readonly<Record<string, string | null>>, clusterToken: string) {
  const entries = Object.entries(variables).map(([name, value]) => {
    if (!envNamePattern.test(name) || value?.includes("\0")) {
      const message = `The variable ${JSON.stringify(name.slice(0, 256))} cannot be passed to a process.`;
      const hint =
        "A name may contain only letters, digits and _, and a value must not contain a NUL byte.";
      throw new SkeinError("invalid", message, { hint });
    }
    return [name, value === null ? null : seal(clusterToken, name, value)] as const;
  });
  return Object.fromEntries(entries);
}
