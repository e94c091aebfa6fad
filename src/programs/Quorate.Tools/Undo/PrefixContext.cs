using Google.Protobuf;
using Quorate.Client;
using Quorate.CommandLine;

namespace Quorate.Tools.Undo;

/// <summary>What a program gives to "changes", "undo", "export" and "import".</summary>
/// <param name="Program">The name of the program, for the commands that are suggested.</param>
internal sealed record PrefixContext(string Program, FlagSet Flags, IReadOnlyList<string> Arguments, Terminal Terminal,
    Func<Task<EtcdClient>> ConnectAsync)
{
    /// <summary>A large page of keys, or a first write after an election, may take this long.</summary>
    public const string CommandTimeout = "30s";

    /// <summary>Null to read past revisions from the cluster.</summary>
    public IBackupSource? Backup { get; init; }

    public bool IsJson => Flags.Get(CommonFlags.SimpleOrJson) == "json";

    /// <summary>The prefix; empty if none is given.</summary>
    /// <exception cref="CommandException">There are several arguments.</exception>
    public ByteString ReadPrefix() => Arguments.Count <= 1
        ? ByteString.CopyFrom(GoText.ToBytes(string.Concat(Arguments)))
        : throw CommandException.BadArguments($"give one prefix, not {Arguments.Count} arguments");
}
