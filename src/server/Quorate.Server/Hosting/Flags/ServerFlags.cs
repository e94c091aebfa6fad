namespace Quorate.Server.Hosting.Flags;

/// <summary>
/// All flags of the server with their parsed values, by the headings of the help text (spec 06 §4). Each flag is declared once,
/// as a property of its group; the parsers, the help text and docs/reference/etcd.md use the definitions that these
/// properties record.
/// </summary>
internal sealed class ServerFlags
{
    private readonly List<FlagDefinition> _definitions = [];

    /// <param name="values">The configured texts by the names of their flags. They must be valid.</param>
    public ServerFlags(IReadOnlyDictionary<string, string> values)
    {
        Member = new MemberFlags(Under("Member"));
        Features = new FeatureFlags(Under("Features"));
        Clustering = new ClusteringFlags(Under("Clustering"));
        Security = new SecurityFlags(Under("Security"));
        Auth = new AuthFlags(Under("Auth"));
        Monitoring = new MonitoringFlags(Under("Profiling and Monitoring"));
        Logging = new LoggingFlags(Under("Logging"));
        Tracing = new TracingFlags(Under("Distributed tracing"));
        Unsafe = new UnsafeFlags(Under("Unsafe feature"));

        FlagReader Under(string heading) => new(heading, values, _definitions);
    }

    /// <summary>The flags when none is set.</summary>
    public static ServerFlags Defaults { get; } = new(new Dictionary<string, string>());

    /// <summary>The flags of the command line, in the order of the help text.</summary>
    public static IReadOnlyList<FlagDefinition> All { get; } = [.. Defaults._definitions.Where(flag => !flag.IsFileOnly)];

    /// <summary>All flags, including those that only a file can set.</summary>
    public static IReadOnlyDictionary<string, FlagDefinition> ByName { get; } =
        Defaults._definitions.ToDictionary(flag => flag.Name);

    public MemberFlags Member { get; }

    public FeatureFlags Features { get; }

    public ClusteringFlags Clustering { get; }

    public SecurityFlags Security { get; }

    public AuthFlags Auth { get; }

    public MonitoringFlags Monitoring { get; }

    public LoggingFlags Logging { get; }

    public TracingFlags Tracing { get; }

    public UnsafeFlags Unsafe { get; }
}
