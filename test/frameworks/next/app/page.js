// A page that is rendered for each request.
export default async function Page({ searchParams }) {
  const { name = "stranger" } = await searchParams;
  return <h1>{`Hello, ${name}`}</h1>;
}
