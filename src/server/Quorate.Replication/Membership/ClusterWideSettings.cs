namespace Quorate.Replication.Membership;

/// <summary>The effective values of the flags that should be the same on all members.</summary>
/// <param name="Text">Pairs of <c>name=value</c>, separated by spaces; null for a member that does not report them.</param>
internal readonly record struct ClusterWideSettings(string? Text)
{
    /// <summary>The flags that protect the data only if they are true on all members.</summary>
    public static IReadOnlyList<string> Protections { get; } = ["client-cert-auth", "peer-client-cert-auth"];

    public IEnumerable<string> Names => Pairs.Select(pair => pair[0]);

    private IEnumerable<string[]> Pairs =>
        (Text ?? "").Split(' ').Select(pair => pair.Split('=', 2)).Where(pair => pair.Length == 2);

    /// <summary>Null if the value is unknown.</summary>
    public string? this[string name] => Pairs.FirstOrDefault(pair => pair[0] == name)?[1];
}
