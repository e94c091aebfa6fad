namespace Quorate.EndToEnd.Tests.Matrix;

/// <summary>The harm that each round of an event did to one client on one route, and the verdict.</summary>
internal sealed record Cell(ClusterEvent Event, string Client, string Route)
{
    public List<Harm> OnQuorate { get; } = [];

    /// <summary>Empty in a run without Go etcd.</summary>
    public List<Harm> OnGo { get; } = [];

    /// <summary>Whether any round broke a promise that holds whatever Go etcd does.</summary>
    public bool BreaksPromise => Event.IsPlanned && OnQuorate.Any(harm => (Client, Route) switch
    {
        ("go", _) when Event.DeniesCalls => harm.Exceeds(new(int.MaxValue, 0, 0)),
        ("go" or "quorate", "direct") => harm.Exceeds(new(0, 0, 0)),
        ("go" or "quorate", _) => harm.Exceeds(new(Event.Breaks, 0, 0)),
        ("java" or "python", _) => harm.Exceeds(new(int.MaxValue, 0, 0)),
        _ => false,
    });

    /// <summary>
    /// Whether most rounds on Quorate were worse than all on Go etcd. Chance decides which member has the streams, and
    /// whether the one call is in flight at a break. So neither a single round counts, nor one failed call for each break.
    /// </summary>
    public bool IsWorse => OnGo.Count > 0 && Harm.Worst(OnGo) is var go
        && 2 * OnQuorate.Count(harm => harm.Exceeds(go with { FailedCalls = go.FailedCalls + Event.Breaks })) > OnQuorate.Count;

    public bool HasFailed => BreaksPromise || IsWorse;

    public string Evidence => string.Concat(Describe("Quorate", OnQuorate).Concat(Describe("Go etcd", OnGo)));

    public override string ToString() =>
        $"{Harm.Worst(OnQuorate)}{(OnGo.Count > 0 ? $" ({Harm.Worst(OnGo)})" : "")}{(HasFailed ? " **!**" : "")}";

    private IEnumerable<string> Describe(string server, List<Harm> rounds) => rounds.Index()
        .Where(round => round.Item.Evidence.Length > 0)
        .Select(round =>
            $"- {Event.Name} {round.Index + 1}/{rounds.Count}, {Client}, {Route}, {server}: {round.Item.Evidence}\n");
}
