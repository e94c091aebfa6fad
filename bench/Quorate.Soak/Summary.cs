namespace Quorate.Soak;

/// <summary>Prints the verdicts of a run.</summary>
internal static class Summary
{
    private const int Quarters = 4;

    /// <summary>Parts of the errors that come from stalls and elections, or from a change of users during a call.</summary>
    private static readonly string[] s_transient =
    [
        "Unavailable", "deadline", "timeout", "too many requests", "lease not found", "invalid auth token",
        "has been compacted", "revision of auth store is old",
    ];

    /// <summary>Once caches and the database have filled, what is held must not grow.</summary>
    /// <param name="judged">The kind of memory that counts.</param>
    /// <param name="allowed">The share by which it may grow on any member until the last quarter.</param>
    /// <param name="warmUp">The number of quarters in which it may grow freely. The next one is the baseline.</param>
    public static bool LevelsOff(List<Sample> samples, string judged, double allowed, int warmUp)
    {
        if (samples.Count < Quarters || samples[0].Largest(judged) == 0)
        {
            Console.WriteLine($"too few samples of the {judged}");
            return false;
        }

        double growth = double.MinValue;
        Console.WriteLine("\nMiB in each quarter of the run: mean (least)");
        foreach (string name in samples[^1].Memory[0].Keys.Where(name => samples.Any(sample => sample.Largest(name) >= 0.01)))
        {
            for (int member = 0; member < samples[0].Memory.Length; member++)
            {
                ILookup<int, double> quarters = samples.Index().ToLookup(each => each.Index * Quarters / samples.Count,
                    each => each.Item.Memory[member].GetValueOrDefault(name));
                Console.WriteLine($"{name,-24} m{member}"
                    + string.Concat(quarters.Select(quarter => $"{quarter.Average(),9:0.00} ({quarter.Min(),6:0.00})")));
                growth = name == judged ? Math.Max(growth, (quarters[3].Average() / quarters[warmUp].Average()) - 1) : growth;
            }
        }

        Console.WriteLine($"{judged} {(growth <= allowed ? "levels off" : "GROWS")}: up to {growth:+0.0%;-0.0%} "
            + $"from quarter {warmUp + 1} to the last, where {allowed:0%} is allowed");
        return growth <= allowed;
    }

    public static bool Accepts(IReadOnlyDictionary<string, int> errors, bool toleratesTransient)
    {
        foreach ((string error, int count) in errors)
        {
            Console.WriteLine($"{count} times{(IsTolerated(error) ? ", tolerated" : "")}: {error}");
        }

        return errors.Keys.All(IsTolerated);

        bool IsTolerated(string error) =>
            toleratesTransient && s_transient.Any(part => error.Contains(part, StringComparison.OrdinalIgnoreCase));
    }
}
