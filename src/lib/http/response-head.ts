// Presents the head of a response in the form that other HTTP clients have too.

import type { HttpResponse } from "./exchange.ts";

export function headOf({ statusCode, headers }: HttpResponse) {
  const header = (name: string): string | undefined => {
    const value = headers[name];
    return Array.isArray(value) ? value[0] : value;
  };
  return { status: statusCode, header, isReceived: true };
}

/** No error of Skein is longer, and a router's page need not be read to its end. */
export const errorCharsMax = 65_536;
