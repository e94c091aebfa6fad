using Google.Protobuf;
using Quorate.CommandLine;
using Quorate.Diagnostics.SpaceUse;
using Quorate.Protocol.SpaceUse;

namespace Quorate.Tools.Du;

/// <summary>The flags of "etcdctl du" and "etcdutl du".</summary>
internal static class DuFlags
{
    private static readonly Flag<long> s_depth = Flag.Integer("depth", 0,
        "Number of levels to show below the prefix; 0 means all");
    private static readonly Flag<string> s_separator = Flag.Text("separator", "/", "Text that separates the levels of a key")
        .Where(separator => separator.Length > 0, "must not be empty");
    private static readonly Flag<int> s_limit = CommonFlags.Limit(SpaceTally.DefaultLimit,
        "Number of the largest prefixes to show, and of the largest keys", SpaceTally.MaxLimit);

    public static void Add(FlagSet flags) => flags.Add(s_depth, s_separator, s_limit, CommonFlags.SimpleTableOrJson);

    public static SpaceRequest ToRequest(FlagSet flags, string prefix)
    {
        var request = new SpaceRequest
        {
            Prefix = ByteString.CopyFrom(GoText.ToBytes(prefix)),
            Separator = ByteString.CopyFrom(GoText.ToBytes(flags.Get(s_separator))),
            Depth = flags.Get(s_depth),
            Limit = flags.Get(s_limit),
        };
        string? fault = SpaceTally.FaultOf(request);
        return fault is null ? request : throw CommandException.BadArguments("--" + fault);
    }
}
