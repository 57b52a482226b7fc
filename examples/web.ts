// The smallest web server: `skein serve ./examples/web.ts --route /`
export function fetch(request: Request): Response {
  return new Response(`hi from ${new URL(request.url).pathname}\n`);
}
