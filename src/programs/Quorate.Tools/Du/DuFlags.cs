using Google.Protobuf;
using Quorate.CommandLine;
using Quorate.Protocol.SpaceUse;

namespace Quorate.Tools.Du;

/// <summary>The flags of "etcdctl du" and "etcdutl du".</summary>
internal static class DuFlags
{
    public static void Add(FlagSet flags) => flags
        .Add("depth", FlagSet.Kind.Integer, "0", "Number of levels to show below the prefix; 0 means all")
        .Add("limit", FlagSet.Kind.Integer, $"{SpaceTally.DefaultLimit}",
            $"Number of prefixes to show, and of keys, at most {SpaceTally.MaxLimit}. The largest ones are shown")
        .Add("separator", FlagSet.Kind.Text, "/", "Text that separates the levels of a key");

    /// <summary>Also checks the output format, so that a wrong one fails before the scan.</summary>
    public static SpaceRequest ToRequest(FlagSet flags, string prefix)
    {
        if (flags.Text("write-out") is not ("simple" or "table" or "json"))
        {
            throw new CommandException(ExitCodes.BadFeature, "du supports only the output formats simple, table and json");
        }

        var request = new SpaceRequest
        {
            Prefix = ByteString.CopyFrom(GoText.ToBytes(prefix)),
            Separator = ByteString.CopyFrom(GoText.ToBytes(flags.Text("separator"))),
            Depth = flags.Integer("depth"),
            Limit = flags.Integer("limit"),
        };
        string? fault = request switch
        {
            { Separator.IsEmpty: true } => "separator must not be empty",
            { Limit: 0 } => $"limit must be between 1 and {SpaceTally.MaxLimit}",
            _ => SpaceTally.FaultOf(request),
        };
        return fault is null ? request : throw CommandException.BadArguments("--" + fault);
    }
}
