namespace Quorate.EndToEnd.Tests.Matrix;

/// <summary>The harm that each round of an event did to one client on one route, and the verdict.</summary>
internal sealed record Cell(ClusterEvent Event, string Client, string Route)
{
    public List<Harm> OnQuorate { get; } = [];

    /// <summary>Empty in a run without Go etcd.</summary>
    public List<Harm> OnGo { get; } = [];

    /// <summary>Whether any round broke a promise that holds whatever Go etcd does.</summary>
    public bool BreaksPromise => OnQuorate.Any(harm => harm.Exceeds(Promise));

    /// <summary>
    /// Whether most rounds on Quorate were worse than all on Go etcd. Chance decides which member has the streams, and
    /// whether the one call is in flight at a break. So neither a single round counts, nor one failed call for each break.
    /// </summary>
    public bool IsWorse => OnGo.Count > 0 && Harm.Worst(OnGo) is var go && 2 * OnQuorate.Count(harm =>
        harm.Exceeds(go with { FailedCalls = Event.IsOutage ? int.MaxValue : go.FailedCalls + Event.Breaks })) > OnQuorate.Count;

    public bool HasFailed => BreaksPromise || IsWorse;

    public string Evidence => string.Concat(Describe("Quorate", OnQuorate).Concat(Describe("Go etcd", OnGo)));

    /// <summary>The most harm that is allowed without a look at Go etcd.</summary>
    private Harm Promise => (Client, Route) switch
    {
        ("quorate", _) when !Event.IsPlanned => Harm.Any with { SilentFaults = 0 },
        _ when !Event.IsPlanned => Harm.Any,
        ("quorate", "direct") => Resumption with { EndedWaits = 0 },
        ("quorate", _) => Resumption with { FailedCalls = Event.Breaks, EndedWaits = 0 },
        ("go", _) when Event.DeniesCalls => Resumption with { FailedCalls = int.MaxValue },
        ("go", "direct") => Resumption,
        ("go", _) => Resumption with { FailedCalls = Event.Breaks },
        ("java" or "python", _) => Resumption with { FailedCalls = int.MaxValue },
        _ => Harm.Any,
    };

    /// <summary>
    /// After a break, clients resume what was idle at a revision that is compacted by then. Even ours asks for progress less
    /// often than the matrix compacts.
    /// </summary>
    private Harm Resumption => new(EndedIdleWatches: Event.Breaks, EndedWaits: Event.Breaks);

    public override string ToString() =>
        $"{Harm.Worst(OnQuorate)}{(OnGo.Count > 0 ? $" ({Harm.Worst(OnGo)})" : "")}{(HasFailed ? " **!**" : "")}";

    private IEnumerable<string> Describe(string server, List<Harm> rounds) => rounds.Index()
        .Where(round => round.Item.Evidence.Length > 0)
        .Select(round =>
            $"- {Event.Name} {round.Index + 1}/{rounds.Count}, {Client}, {Route}, {server}: {round.Item.Evidence}\n");
}
