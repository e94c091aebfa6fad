using Quorate.CommandLine;
using Quorate.Tools;

namespace Quorate.Etcdctl.Commands;

/// <summary>The flags of every command of etcdctl.</summary>
internal static class CtlFlags
{
    public static readonly Flag<bool> Debug = Flag.Boolean("debug",
        "Print the values of the global options, the web proxies in use, and stack traces of unexpected errors");
    public static readonly Flag<bool> Hex = Flag.Boolean("hex",
        "Use hexadecimal for the keys and values of commands such as get with -w simple, for most IDs with -w fields, and for "
        + "the IDs of the member commands with -w json");

    public static FlagSet Define() =>
        new FlagSet().Add(ConnectionFlags.Define()).Add(Debug, CommonFlags.Format, Hex, CommonFlags.Help);
}
