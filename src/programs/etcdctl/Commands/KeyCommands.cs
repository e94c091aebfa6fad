using Google.Protobuf;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl.Output;
using Quorate.Etcdctl.Terminal;
using Quorate.Protocol;

namespace Quorate.Etcdctl.Commands;

/// <summary>The commands "get", "put", "del" and "compaction" (spec 07 §7.1 to §7.3, §7.5).</summary>
internal static class KeyCommands
{
    private static readonly Flag<bool> s_physical = Flag.Boolean("physical",
        "Wait until the compacted revisions are physically removed from the database");
    public static readonly Flag<string> Consistency = Flag.Text("consistency", "l",
        "Read consistency: l (linearizable) or s (serializable, which may be stale)").Suggest("l", "s");
    private static readonly Flag<string> s_order = Flag.Text("order", "", "Order of the results: ASCEND or DESCEND")
        .Suggest("ASCEND", "DESCEND");
    private static readonly Flag<string> s_sortBy = Flag.Text("sort-by", "",
        "Field to sort by: CREATE, KEY, MODIFY, VALUE or VERSION").Suggest("CREATE", "KEY", "MODIFY", "VALUE", "VERSION");
    private static readonly Flag<long> s_limit = Flag.Integer("limit", 0,
        "Maximum number of keys to get; 0 means no limit. The count ignores it");
    private static readonly Flag<bool> s_prefix = Flag.Boolean("prefix", "Get all keys that begin with the given key");
    private static readonly Flag<bool> s_fromKey = Flag.Boolean("from-key",
        "Get the given key and all keys after it, in byte order");
    private static readonly Flag<long> s_rev = Flag.Integer("rev", 0, "Revision to read; 0 means the latest one");
    private static readonly Flag<bool> s_keysOnly = Flag.Boolean("keys-only", "Get only the keys, without their values");
    private static readonly Flag<bool> s_countOnly = Flag.Boolean("count-only",
        "Get only the number of keys in the range, ignoring --limit and the revision filters; requires --write-out=fields");
    private static readonly Flag<bool> s_printValueOnly = Flag.Boolean("print-value-only",
        "Print only the values; requires --write-out=simple");
    private static readonly Flag<long> s_minCreateRev = Flag.Integer("min-create-rev", 0,
        "Get only keys that were created at or after this revision; the count ignores this filter");
    private static readonly Flag<long> s_maxCreateRev = Flag.Integer("max-create-rev", 0,
        "Get only keys that were created at or before this revision; the count ignores this filter");
    private static readonly Flag<long> s_minModRev = Flag.Integer("min-mod-rev", 0,
        "Get only keys that were last modified at or after this revision; the count ignores this filter");
    private static readonly Flag<long> s_maxModRev = Flag.Integer("max-mod-rev", 0,
        "Get only keys that were last modified at or before this revision; the count ignores this filter");
    private static readonly Flag<bool> s_stream = Flag.Boolean("stream",
        "Receive the result in several messages, using the RangeStream RPC. Needs a member at version 3.7 or later, and supports "
        + "neither custom sort orders nor revision filters");
    private static readonly Flag<string> s_lease = Flag.Text("lease", "0",
        "ID of the lease to attach the key to, in hexadecimal");
    private static readonly Flag<bool> s_prevKv = Flag.Boolean("prev-kv", "Also print the key with its previous value");
    private static readonly Flag<bool> s_ignoreValue = Flag.Boolean("ignore-value",
        "Keep the key's current value; the key must exist, and no value may be given");
    private static readonly Flag<bool> s_ignoreLease = Flag.Boolean("ignore-lease",
        "Keep the key's current lease; the key must exist, and no --lease may be given");
    private static readonly Flag<bool> s_range = Flag.Boolean("range",
        "Skip the warning and the 2-second delay that precede deleting a range [key, range_end)");

    public static readonly IReadOnlyList<CtlCommand> All =
    [
        new("get", "[options] <key> [range_end]", "Gets a key or the range of keys [key, range_end)",
            "etcdctl get --prefix dir/", GetFlags, GetAsync),
        new("put", "[options] <key> <value>",
            "Sets the value of a key; without <value> or --ignore-value, reads it from standard input",
            "etcdctl put greeting hello", PutFlags, PutAsync),
        new("del", "[options] <key> [range_end]", "Deletes a key or the range of keys [key, range_end)",
            "etcdctl del --prefix dir/", DeleteFlags, DeleteAsync),
        new("compaction", "[options] <revision>", "Discards the revision history before a revision", "etcdctl compaction 100",
            flags => flags.Add(s_physical),
            CompactAsync),
    ];

    public static void GetFlags(FlagSet flags) => flags
        .Add(Consistency, s_order, s_sortBy, s_limit, s_prefix, s_fromKey, s_rev, s_keysOnly, s_countOnly, s_printValueOnly,
            s_minCreateRev, s_maxCreateRev, s_minModRev, s_maxModRev, s_stream);

    public static void PutFlags(FlagSet flags) => flags.Add(s_lease, s_prevKv, s_ignoreValue, s_ignoreLease);

    public static void DeleteFlags(FlagSet flags) => flags
        .Add(s_prefix.WithHelp("Delete all keys that begin with the given key"),
            s_fromKey.WithHelp("Delete the given key and all keys after it, in byte order"), s_range,
            s_prevKv.WithHelp("Also print the deleted keys with their values"));

    /// <summary>Whether etcd would drop text. An empty argument, as from an unset "$option" of a script, has none.</summary>
    public static bool HasSurplus(IReadOnlyList<string> arguments, int most) => arguments.Skip(most).Any(each => each.Length > 0);

    /// <summary>Throws where etcd would drop arguments. It quotes none, because they may be parts of a secret.</summary>
    public static void RefuseSurplus(IReadOnlyList<string> arguments, int most,
        string advice = "give one key, or the key and the end of a range")
    {
        if (HasSurplus(arguments, most))
        {
            throw CommandException.BadArguments($"there is at least one argument too many: {advice}");
        }
    }

    public static RangeRequest GetRequest(FlagSet flags, IReadOnlyList<string> arguments)
    {
        if (arguments.Count == 0)
        {
            throw CommandException.BadArguments("get command needs one argument as key and an optional argument as range_end");
        }

        RefuseSurplus(arguments, 2);
        bool prefix = flags.Get(s_prefix), fromKey = flags.Get(s_fromKey);
        RequireOneOf(prefix, fromKey);
        if (flags.Get(s_keysOnly) && flags.Get(s_countOnly))
        {
            throw CommandException.BadArguments("`--keys-only` and `--count-only` cannot be set at the same time, choose one");
        }

        var request = new RangeRequest
        {
            Serializable = flags.Get(Consistency) switch
            {
                "l" => false,
                "s" => true,
                var other => throw new CommandException(ExitCodes.BadFeature, $"unknown consistency flag {GoText.Quote(other)}"),
            },
            KeysOnly = flags.Get(s_keysOnly),
            CountOnly = flags.Get(s_countOnly),
            Limit = flags.Get(s_limit),
            Revision = Math.Max(flags.Get(s_rev), 0),
        };
        SetRange(arguments, prefix, fromKey, out ByteString key, out ByteString end);
        request.Key = key;
        request.RangeEnd = end;
        request.SortOrder = flags.Get(s_order).ToUpperInvariant() switch
        {
            "" => RangeRequest.Types.SortOrder.None,
            "ASCEND" => RangeRequest.Types.SortOrder.Ascend,
            "DESCEND" => RangeRequest.Types.SortOrder.Descend,
            _ => throw new CommandException(ExitCodes.BadFeature, $"bad sort order {flags.Get(s_order)}"),
        };
        request.SortTarget = flags.Get(s_sortBy).ToUpperInvariant() switch
        {
            "" or "KEY" => RangeRequest.Types.SortTarget.Key,
            "CREATE" => RangeRequest.Types.SortTarget.Create,
            "MODIFY" => RangeRequest.Types.SortTarget.Mod,
            "VALUE" => RangeRequest.Types.SortTarget.Value,
            "VERSION" => RangeRequest.Types.SortTarget.Version,
            _ => throw new CommandException(ExitCodes.BadFeature, $"bad sort target {flags.Get(s_sortBy)}"),
        };
        if (request.SortTarget == RangeRequest.Types.SortTarget.Key && request.SortOrder == RangeRequest.Types.SortOrder.Ascend)
        {
            request.SortOrder = RangeRequest.Types.SortOrder.None;
        }

        request.MinCreateRevision = Math.Max(flags.Get(s_minCreateRev), 0);
        request.MaxCreateRevision = Math.Max(flags.Get(s_maxCreateRev), 0);
        request.MinModRevision = Math.Max(flags.Get(s_minModRev), 0);
        request.MaxModRevision = Math.Max(flags.Get(s_maxModRev), 0);
        CheckOrder("CreateRev", request.MinCreateRevision, request.MaxCreateRevision);
        CheckOrder("ModRev", request.MinModRevision, request.MaxModRevision);
        return request;
    }

    public static PutRequest PutRequest(FlagSet flags, IReadOnlyList<string> arguments, Func<byte[]> input)
    {
        bool ignoresValue = flags.Get(s_ignoreValue);
        if (arguments.Count == 0)
        {
            throw CommandException.BadArguments("put command needs 1 argument and input from stdin or 2 arguments");
        }

        if (ignoresValue && arguments.Count > 1)
        {
            throw CommandException.BadArguments("put command needs only 1 argument when 'ignore-value' is set");
        }

        RefuseSurplus(arguments, 2, "quote a value that has spaces");
        if (!GoText.TryHexInt64(flags.Get(s_lease), out long lease, out string error))
        {
            throw CommandException.BadArguments($"bad lease ID ({error}), expecting ID in Hex");
        }

        ByteString value = ByteString.Empty;
        if (arguments.Count > 1)
        {
            value = ByteString.CopyFrom(GoText.ToBytes(arguments[1]));
        }
        else if (!ignoresValue)
        {
            byte[] given = input();
            value = given.Length > 0
                ? ByteString.CopyFrom(given)
                : throw CommandException.BadArguments("put command needs 1 argument and input from stdin or 2 arguments");
        }

        return new PutRequest
        {
            Key = ByteString.CopyFrom(GoText.ToBytes(arguments[0])),
            Value = value,
            Lease = lease,
            PrevKv = flags.Get(s_prevKv),
            IgnoreValue = ignoresValue,
            IgnoreLease = flags.Get(s_ignoreLease),
        };
    }

    public static DeleteRangeRequest DeleteRequest(FlagSet flags, IReadOnlyList<string> arguments)
    {
        if (arguments.Count is 0 or > 2)
        {
            throw CommandException.BadArguments("del command needs one argument as key and an optional argument as range_end");
        }

        bool prefix = flags.Get(s_prefix), fromKey = flags.Get(s_fromKey);
        RequireOneOf(prefix, fromKey);
        SetRange(arguments, prefix, fromKey, out ByteString key, out ByteString end);
        if (arguments.Count == 2 && !flags.Get(s_range))
        {
            Console.Error.WriteLine(
                $"Warning: Keys between {GoText.Quote(arguments[0])} and {GoText.Quote(arguments[1])} will be deleted. "
                + "Please interrupt the command within next 2 seconds to cancel. "
                + "You can provide `--range` flag to avoid the delay.");
            Thread.Sleep(TimeSpan.FromSeconds(2));
        }

        return new DeleteRangeRequest { Key = key, RangeEnd = end, PrevKv = flags.Get(s_prevKv) };
    }

    public static void PrintSimple(Printer printer, RangeResponse response, bool valueOnly = false)
    {
        foreach (Protocol.KeyValues.KeyValue pair in response.Kvs)
        {
            printer.Pair(pair, valueOnly);
        }
    }

    public static void PrintSimple(Printer printer, PutResponse response)
    {
        printer.Line("OK");
        if (response.PrevKv is { } previous)
        {
            printer.Pair(previous);
        }
    }

    public static void PrintSimple(Printer printer, DeleteRangeResponse response)
    {
        printer.Line(response.Deleted.ToString(System.Globalization.CultureInfo.InvariantCulture));
        foreach (Protocol.KeyValues.KeyValue pair in response.PrevKvs)
        {
            printer.Pair(pair);
        }
    }

    public static void PrintFields(Printer printer, RangeResponse response)
    {
        printer.HeaderFields(response.Header);
        foreach (Protocol.KeyValues.KeyValue pair in response.Kvs)
        {
            printer.PairFields("", pair);
        }

        printer.Field("More", response.More ? "true" : "false");
        printer.Field("Count", response.Count);
    }

    public static void PrintFields(Printer printer, PutResponse response)
    {
        printer.HeaderFields(response.Header);
        if (response.PrevKv is { } previous)
        {
            printer.PairFields("Prev", previous);
        }
    }

    public static void PrintFields(Printer printer, DeleteRangeResponse response)
    {
        printer.HeaderFields(response.Header);
        printer.Field("Deleted", response.Deleted);
        foreach (Protocol.KeyValues.KeyValue pair in response.PrevKvs)
        {
            printer.PairFields("Prev", pair);
        }
    }

    private static async Task<int> GetAsync(CtlContext context)
    {
        RangeRequest request = GetRequest(context.Flags, context.Arguments);
        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        RangeResponse response = context.Flags.Get(s_stream)
            ? await StreamAsync(client, request, context.CommandTimeout).ConfigureAwait(false)
            : await client.CallAsync((calls, options) => new KV.KVClient(calls).RangeAsync(request, options), isRead: true)
                .ConfigureAwait(false);
        if (context.Flags.Get(s_countOnly) && !context.Printer.IsFields)
        {
            throw CommandException.BadArguments("--count-only is only for `--write-out=fields`");
        }

        bool valueOnly = context.Flags.Get(s_printValueOnly);
        if (valueOnly && !context.Printer.IsSimple)
        {
            throw CommandException.BadArguments("print-value-only is only for `--write-out=simple`");
        }

        context.Printer.Print(response, () => PrintSimple(context.Printer, response, valueOnly),
            json => json.Range(response), () => PrintFields(context.Printer, response));
        return ExitCodes.Success;
    }

    private static async Task<RangeResponse> StreamAsync(EtcdClient client, RangeRequest request, TimeSpan limit)
    {
        await CtlContext.WaitForMemberAsync(client, CancellationToken.None, limit).ConfigureAwait(false);
        using Grpc.Core.AsyncServerStreamingCall<RangeStreamResponse> stream = await client
            .OpenAsync((calls, options) => new KV.KVClient(calls).RangeStream(request, options), CancellationToken.None)
                .ConfigureAwait(false);
        var whole = new RangeResponse();
        while (await stream.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false))
        {
            whole.MergeFrom(stream.ResponseStream.Current.RangeResponse);
        }

        return whole;
    }

    private static async Task<int> PutAsync(CtlContext context)
    {
        PutRequest request = PutRequest(context.Flags, context.Arguments, Input.ReadAll);
        PutResponse response = await context.CallAsync((calls, options) => new KV.KVClient(calls).PutAsync(request, options))
            .ConfigureAwait(false);
        context.Printer.Print(response, () => PrintSimple(context.Printer, response), json => json.Put(response),
            () => PrintFields(context.Printer, response));
        return ExitCodes.Success;
    }

    private static async Task<int> DeleteAsync(CtlContext context)
    {
        DeleteRangeRequest request = DeleteRequest(context.Flags, context.Arguments);
        DeleteRangeResponse response = await context.CallAsync((calls, options) =>
            new KV.KVClient(calls).DeleteRangeAsync(request, options)).ConfigureAwait(false);
        context.Printer.Print(response, () => PrintSimple(context.Printer, response), json => json.Delete(response),
            () => PrintFields(context.Printer, response));
        return ExitCodes.Success;
    }

    private static async Task<int> CompactAsync(CtlContext context)
    {
        if (context.Arguments.Count != 1)
        {
            throw CommandException.BadArguments("compaction command needs 1 argument");
        }

        if (!GoText.TryInt64(context.Arguments[0], out long revision, out string error))
        {
            throw new CommandException(ExitCodes.Error, error);
        }

        var request = new CompactionRequest { Revision = revision, Physical = context.Flags.Get(s_physical) };
        await context.CallAsync((calls, options) => new KV.KVClient(calls).CompactAsync(request, options)).ConfigureAwait(false);
        context.Printer.Line($"compacted revision {revision}");
        return ExitCodes.Success;
    }

    private static void RequireOneOf(bool prefix, bool fromKey)
    {
        if (prefix && fromKey)
        {
            throw CommandException.BadArguments("`--prefix` and `--from-key` cannot be set at the same time, choose one");
        }
    }

    public static void SetRange(IReadOnlyList<string> arguments, bool prefix, bool fromKey, out ByteString key,
        out ByteString end)
    {
        key = ByteString.CopyFrom(GoText.ToBytes(arguments[0]));
        end = ByteString.Empty;
        if (arguments.Count > 1)
        {
            end = !prefix && !fromKey
                ? ByteString.CopyFrom(GoText.ToBytes(arguments[1]))
                : throw CommandException.BadArguments(
                    "too many arguments, only accept one argument when `--prefix` or `--from-key` is set");
        }

        if (prefix || fromKey)
        {
            end = fromKey || key.IsEmpty ? ByteString.CopyFrom(0) : ByteString.CopyFrom(KeyRanges.EndOfPrefix(key.Span));
            key = key.IsEmpty ? ByteString.CopyFrom(0) : key;
        }
    }

    private static void CheckOrder(string name, long lowest, long highest)
    {
        if (highest > 0 && lowest > highest)
        {
            throw new CommandException(ExitCodes.BadFeature, $"getMin{name}(={lowest}) > getMax{name}(={highest})");
        }
    }
}
