// Reads the error in the response to a call. It may come from a gateway, from a replica, or from a proxy before them.

import type { TransportResponse } from "../../client/transport.ts";
import { SkeinError, type ErrorCode } from "../../protocol/errors.ts";
import { describeResponse, errorIn, routerLimit } from "../../protocol/responses.ts";

export async function readFailure(response: TransportResponse): Promise<SkeinError> {
  const [{ status }, body] = [response, await response.text()];
  const error = errorIn(response, body);
  if (error) return error;
  if (status === 413 || status === 429) return routerLimit(response, body);
  return new SkeinError(codeOf(status), describeResponse(response, body));
}

function codeOf(status: number): ErrorCode {
  const codes: Record<number, ErrorCode> = {
    401: "unauthorized",
    404: "not_found",
    421: "wrong_host",
  };
  // Besides 502 to 504, routers have statuses of their own for an instance that does not respond.
  if (status >= 502) return "unreachable";
  return codes[status] ?? (status < 500 ? "bad_request" : "internal");
}
