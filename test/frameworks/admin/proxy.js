// A redirect to the login, and a strict content security policy with a nonce, which is what Next.js recommends.
import { NextResponse } from "next/server";

export function proxy(request) {
  if (request.headers.get("cookie") === "session=expired")
    return NextResponse.redirect(new URL("/login", request.url));
  const nonce = btoa(crypto.randomUUID());
  const policy = [
    "default-src 'self'",
    `script-src 'self' 'nonce-${nonce}' 'strict-dynamic'`,
    `style-src 'self' 'nonce-${nonce}'`,
    "img-src 'self' blob: data:",
    "object-src 'none'",
    "frame-ancestors 'none'",
  ].join("; ");
  const headers = new Headers(request.headers);
  headers.set("content-security-policy", policy);
  return NextResponse.next({
    request: { headers },
    headers: { "content-security-policy": policy },
  });
}
