using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Matrix;

/// <summary>Writes the table of the matrix.</summary>
internal static class Results
{
    public static string Folder => Directory.CreateDirectory($"{Programs.Root}/artifacts/matrix").FullName;

    public static void Write(List<Cell> cells, string[] clients)
    {
        IEnumerable<string> rows = cells.GroupBy(cell => $"{cell.Event.Name} | {cell.Route}").Select(row =>
            $"| {row.Key} | {string.Join(" | ", clients.Select(client => row.SingleOrDefault(one => one.Client == client)))} |");
        File.WriteAllText($"{Folder}/results.md", $"""
            Failed calls/ended watches/lost leases/ended idle watches/ended waits for a lock, in the worst round on Quorate (and
            on Go etcd). **!** marks a failed cell.

            | event | route | {string.Join(" | ", clients)} |
            |---|---|{string.Concat(clients.Select(_ => "---|"))}
            {string.Join('\n', rows)}

            {string.Concat(cells.Select(cell => cell.Evidence))}
            """);
    }
}
