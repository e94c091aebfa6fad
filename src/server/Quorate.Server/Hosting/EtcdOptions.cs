using System.ComponentModel;
using System.Net;
using Quorate.Protocol;

namespace Quorate.Server.Hosting;

/// <summary>
/// The settings of a server, by the names of their flags. They come from a command line and the environment (<see
/// cref="FromCommandLine"/>), from a file, or from a program that embeds a member.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed partial class EtcdOptions
{
    private readonly Dictionary<string, string> _values;

    public EtcdOptions(IReadOnlyDictionary<string, string>? values = null)
    {
        _values = new Dictionary<string, string>(values ?? new Dictionary<string, string>());
        foreach ((string name, string value) in _values)
        {
            FlagDefinition flag = ServerFlags.ByName.GetValueOrDefault(name)
                ?? throw new ArgumentException($"no such flag: {name}");
            if (flag.Fault(value) is { } fault)
            {
                throw new ArgumentException($"invalid value \"{value}\" for {name}: {fault}");
            }
        }
    }

    /// <summary>Messages to log once the log is open: level, message, fields.</summary>
    public IReadOnlyList<(string Level, string Message, (string Key, object? Value)[] Fields)> Notes { get; init; } = [];

    public FeatureGates Gates => new(Text("feature-gates"));

    public string Name => Text("name");

    public string DataDirectory => Text("data-dir") is { Length: > 0 } directory ? directory : $"{Name}.etcd";

    /// <summary>The quota of the database in bytes; negative for none.</summary>
    internal long QuotaBytes => Integer("quota-backend-bytes") is not 0 and long given ? given : DefaultQuota.For(DataDirectory);

    public Version CompatVersion => Version.Parse(Text("compat-version"));

    public IReadOnlyList<EtcdUrl> PeerListenUrls => Urls("listen-peer-urls");

    public IReadOnlyList<EtcdUrl> ClientListenUrls => Urls("listen-client-urls");

    /// <summary>
    /// The source address of connections to peers. With the feature gate SetMemberLocalAddr, it is the first address that is
    /// announced to them; null lets the system choose.
    /// </summary>
    public IPAddress? LocalAddress => !Gates.IsEnabled("SetMemberLocalAddr") ? null : Urls("initial-advertise-peer-urls")
        .Select(url => IPAddress.TryParse(url.Host, out IPAddress? address) ? address : null)
        .FirstOrDefault(address => address is not null && !IPAddress.IsLoopback(address) && !address.Equals(IPAddress.Any)
            && !address.Equals(IPAddress.IPv6Any));

    /// <summary>Whether the initial members come from a discovery service or DNS.</summary>
    public bool UsesDiscovery => Text("discovery-srv").Length > 0 || Text("discovery-srv-name").Length > 0
        || Text("discovery-endpoints").Length > 0;

    /// <summary>The configured initial cluster; by default, this member alone with its announced URLs.</summary>
    public string InitialCluster
    {
        get
        {
            const string Unchanged = "default=http://localhost:2380";
            if (IsSet("initial-cluster") && Text("initial-cluster") != Unchanged)
            {
                return Text("initial-cluster");
            }

            return UsesDiscovery ? ""
                : Name == ServerFlags.ByName["name"].Default ? Unchanged
                : string.Join(',', Urls("initial-advertise-peer-urls").Select(url => $"{Name}={url.Text}"));
        }
    }

    /// <inheritdoc cref="Replication.InitialCluster.Parse"/>
    public static IReadOnlyList<(string Name, IReadOnlyList<string> PeerUrls)> ParseCluster(string text) =>
        Replication.InitialCluster.Parse(text);

    /// <summary>Whether a value was configured.</summary>
    public bool IsSet(string name) => _values.ContainsKey(name);

    public string Text(string name) => _values.TryGetValue(name, out string? value) ? value : ServerFlags.ByName[name].Default;

    public bool Boolean(string name) => FlagDefinition.TryBoolean(Text(name), out bool value) && value;

    public long Integer(string name) => FlagDefinition.TryInteger(Text(name), out Int128 value)
        ? (long)Int128.Min(value, long.MaxValue) : 0;

    public TimeSpan Duration(string name) => Durations.TryParse(Text(name), out TimeSpan value) ? value : default;

    /// <summary>Returns a duration, or <paramref name="whenZero"/> if it is not above zero.</summary>
    public TimeSpan Duration(string name, TimeSpan whenZero) => Duration(name) is { Ticks: > 0 } value ? value : whenZero;

    public IReadOnlyList<EtcdUrl> Urls(string name) =>
        EtcdUrl.ParseList(Text(name) is { Length: > 0 } text ? text : ServerFlags.ByName[name].Default);

    public IReadOnlyList<string> List(string name) =>
        [.. Text(name).Split(',').Where(item => item.Length > 0).Distinct().Order(StringComparer.Ordinal)];

    /// <summary>Whether the settings come from a file. One validation rule does not apply then.</summary>
    public bool IsFromFile { get; init; }

    /// <summary>The file, line and key of each setting that comes from a file, by the name of its flag.</summary>
    internal IReadOnlyDictionary<string, string> Places { get; init; } = new Dictionary<string, string>();

    /// <summary>Adds to an error where a file sets the given flags, and those that the error names as --flag.</summary>
    internal string Locate(string error, params string[] flags)
    {
        IEnumerable<string> named = error.Split("--").Skip(1)
            .Select(rest => string.Concat(rest.TakeWhile(letter => char.IsAsciiLetterOrDigit(letter) || letter == '-')));
        string[] places = [.. flags.Union(named).Where(Places.ContainsKey).Select(flag => Places[flag])];
        return places.Length == 0 ? error : $"{error} ({string.Join("; ", places)})";
    }

    /// <summary>Returns a copy with some values changed.</summary>
    internal EtcdOptions With(IEnumerable<(string Name, string Value)> changes)
    {
        var values = new Dictionary<string, string>(_values);
        foreach ((string name, string value) in changes)
        {
            values[name] = value;
        }

        return new EtcdOptions(values) { Notes = Notes, IsFromFile = IsFromFile, Places = Places };
    }
}
