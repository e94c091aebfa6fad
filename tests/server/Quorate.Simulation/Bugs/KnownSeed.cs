using System.Globalization;
using System.Text.RegularExpressions;

namespace Quorate.Simulation.Bugs;

/// <summary>
/// A seed that has found a planted bug, as planted-bugs.md lists it. It is only the best place to begin a search: any change in
/// the order of events gives the seed another run.
/// </summary>
/// <param name="IsFrequent">Whether so many seeds find the bug that a search of a few hundred cannot miss it by chance.</param>
internal sealed partial record KnownSeed(Bug Bug, int Seed, bool IsFrequent)
{
    private const int BugsPerTurn = 4;

    public static readonly IReadOnlyList<KnownSeed> All = Read();

    public static KnownSeed? Of(Bug bug) => All.SingleOrDefault(known => known.Bug == bug);

    /// <param name="selection">"all", "frequent", "rare", or names of bugs with commas between them.</param>
    /// <param name="turn">Selects a few of those bugs, so that consecutive numbers cover them all; null for all.</param>
    public static Bug[] Select(string selection, int? turn)
    {
        Bug[] bugs = selection switch
        {
            "all" => [.. All.Select(known => known.Bug)],
            "frequent" => [.. All.Where(known => known.IsFrequent).Select(known => known.Bug)],
            "rare" => [.. All.Where(known => !known.IsFrequent).Select(known => known.Bug)],
            _ => [.. selection.Split(',').Select(name => Enum.Parse<Bug>(name, ignoreCase: true))],
        };
        Bug[][] turns = [.. bugs.Chunk(BugsPerTurn)];
        Assert.NotEmpty(turns);
        return turn is { } number ? turns[number % turns.Length] : bugs;
    }

    private static KnownSeed[] Read()
    {
        using var page = new StreamReader(typeof(KnownSeed).Assembly.GetManifestResourceStream("planted-bugs.md")!);
        MatchCollection rows = Row().Matches(page.ReadToEnd());

        // A bug without a readable row would silently drop out of all searches.
        Assert.Equal(Enum.GetNames<Bug>().Except([nameof(Bug.None)]).Order(),
            rows.Select(row => row.Groups["bug"].Value).Order());
        return [.. rows.Where(row => row.Groups["seed"].Success).Select(row => new KnownSeed(
            Enum.Parse<Bug>(row.Groups["bug"].Value), int.Parse(row.Groups["seed"].Value, CultureInfo.InvariantCulture),
            row.Groups["frequent"].Success))];
    }

    [GeneratedRegex(@"\(`(?<bug>\w+)`\) \|[^|]*\| (?:`|seed (?<seed>\d+)(?<frequent>, frequent)?:)")]
    private static partial Regex Row();
}
