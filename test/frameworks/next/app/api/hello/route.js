// A route handler.
export async function POST(request) {
  return Response.json({ got: await request.json(), host: request.headers.get("host") });
}
