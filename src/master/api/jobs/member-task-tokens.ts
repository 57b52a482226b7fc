// Authenticates each member of a shared request. The attempts of one slot share requests, and each member then carries
// the task token of its own attempt. A member has no more rights than it would have in a request of its own (D12).

import { parseToken } from "../../../protocol/access/token.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { Bearer } from "../../access/bearer.ts";
import type { ApiContext } from "../http/handler.ts";

/** The returned function checks each task token once. It throws `unauthorized`. */
export function memberBearers(
  { taskTokens }: ApiContext,
  ofRequest: Bearer,
): (taskToken: string | undefined) => Bearer {
  const known = new Map<string, Bearer>();
  return (text) => {
    if (text === undefined) return ofRequest;
    const bearer = known.get(text) ?? check(text);
    known.set(text, bearer);
    return bearer;
  };

  function check(text: string): Bearer {
    const token = parseToken(text);
    const bearer = token?.taskToken && taskTokens.known(token.secret, token.taskToken);
    if (bearer && !bearer.isAborted) return bearer;
    // A final refusal would require reading the journal to its end, and the other members must not wait for that.
    throw new SkeinError(
      "unauthorized",
      "This master does not recognize this member's task token.",
      {
        hint: "Send it as the token of a separate request to see the reason.",
      },
    );
  }
}
