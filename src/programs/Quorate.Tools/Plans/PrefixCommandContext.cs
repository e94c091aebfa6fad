using Google.Protobuf;
using Quorate.Client;
using Quorate.CommandLine;

namespace Quorate.Tools.Plans;

/// <summary>
/// The flags, arguments, streams and connection that etcdctl or etcdutl passes to the commands that work on a whole prefix, such
/// as "undo" and "import".
/// </summary>
/// <param name="Program">The name of the program, for the commands that are suggested.</param>
internal sealed record PrefixCommandContext(string Program, FlagSet Flags, IReadOnlyList<string> Arguments,
    CommandStreams Terminal,
    Func<Task<EtcdClient>> ConnectAsync)
{
    /// <summary>
    /// The default of --command-timeout. It is long because reading a large page of keys, or the first write after an election,
    /// may take that long.
    /// </summary>
    public const string CommandTimeout = "30s";

    /// <summary>The backup from which past revisions are read; null to read them from the cluster.</summary>
    public IBackupSource? Backup { get; init; }

    public bool IsJson => Flags.Get(CommonFlags.SimpleOrJson) == "json";

    /// <summary>The prefix; empty if none is given.</summary>
    /// <exception cref="CommandException">There are several arguments.</exception>
    public ByteString ReadPrefix() => Arguments.Count <= 1
        ? ByteString.CopyFrom(GoText.ToBytes(string.Concat(Arguments)))
        : throw CommandException.BadArguments($"give one prefix, not {Arguments.Count} arguments");
}
