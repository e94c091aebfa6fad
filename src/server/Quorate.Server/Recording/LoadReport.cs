using Google.Protobuf;
using Quorate.Mvcc.Backing;
using Quorate.Protocol.Observing;

namespace Quorate.Server.Recording;

/// <summary>A member's load during a recent period, summed by caller, by key prefix and for the busiest keys.</summary>
internal sealed class LoadReport(TimeSpan duration, IEnumerable<LoadRow> callers, IEnumerable<LoadRow> prefixes,
    IEnumerable<LoadRow> keys)
{
    private const int MaxListed = 2048;
    private const int MaxMethods = 16;
    private const int MaxKeys = 200;

    /// <summary>
    /// Returns the busiest prefixes, each with its own load: the load of the listed prefixes below it is subtracted, so that no
    /// call is counted twice. A prefix that has no calls of its own is left out.
    /// </summary>
    public IEnumerable<LoadRow> OwnLoadOfPrefixes()
    {
        LoadRow[] rows = Largest(prefixes);
        Dictionary<byte[], LoadSum> own = rows.ToDictionary(row => row.Path, row => row.Sum, ByteOrder.Instance);
        foreach (LoadRow row in rows.Where(row => row.Path.Length > 0))
        {
            own[LoadTreePaths.ParentOfFolder(row.Path).ToArray()] -= row.Sum;
        }

        return own.Where(each => each.Value.Calls > 0).Select(each => new LoadRow(each.Key, each.Value));
    }

    /// <param name="reader">
    /// If not null, the message has only the load that this user has caused, and no prefixes or keys.
    /// </param>
    public CallLoadResponse ToMessage(string? reader)
    {
        LoadRow[] rows = Largest(reader is null ? callers : callers.Where(row => LoadTreePaths.Split(row.Path).User == reader));
        var response = new CallLoadResponse
        {
            DurationMs = Math.Max(1, (long)duration.TotalMilliseconds),
            Total = rows.FirstOrDefault().Sum.ToMessage(),
            IsOwnOnly = reader is not null,
        };
        ILookup<byte[], LoadRow> children = rows.Where(row => row.Path.Length > 0)
            .ToLookup(row => LoadTreePaths.ParentOfCaller(row.Path).ToArray(), ByteOrder.Instance);
        foreach (LoadRow user in children[[]])
        {
            response.Callers.Add(children[user.Path].Select(host => CallerOf(host, children[host.Path])));
            if (children[user.Path].Aggregate(user.Sum, (sum, host) => sum - host.Sum) is var rest && rest != default)
            {
                response.Callers.Add(CallerOf(user with { Sum = rest }, []));
            }
        }

        response.Prefixes.Add(Largest(reader is null ? prefixes : [])
            .Select(row => new PrefixLoad { Prefix = ByteString.CopyFrom(row.Path), Load = row.Sum.ToMessage() }));
        response.Keys.Add(Sum(reader is null ? keys : []).OrderByDescending(each => each.Value.Calls).Take(MaxKeys)
            .Select(each => new KeyLoad
            {
                Key = ByteString.CopyFrom(each.Key, 0, Math.Min(each.Key.Length, HotKeys.MaxKey)),
                IsTruncated = each.Key.Length > HotKeys.MaxKey,
                Load = each.Value.ToMessage(),
            }));
        return response;
    }

    private static Dictionary<byte[], LoadSum> Sum(IEnumerable<LoadRow> rows)
    {
        Dictionary<byte[], LoadSum> sums = new(ByteOrder.Instance);
        foreach (LoadRow row in rows)
        {
            sums[row.Path] = sums.GetValueOrDefault(row.Path) + row.Sum;
        }

        return sums;
    }

    /// <summary>
    /// Sums the rows of each path, and returns at most <c>MaxListed</c> sums, the largest share of the total load first. A path
    /// comes after its ancestors, because their sums include its own, and shorter paths win a tie.
    /// </summary>
    private static LoadRow[] Largest(IEnumerable<LoadRow> rows)
    {
        Dictionary<byte[], LoadSum> sums = Sum(rows);
        LoadSum total = sums.Count == 0 ? default : sums.MinBy(each => each.Key.Length).Value;
        return [.. sums.Select(each => new LoadRow(each.Key, each.Value))
            .OrderByDescending(row => row.Sum.ShareOf(total)).ThenBy(row => row.Path.Length).Take(MaxListed)];
    }

    private static CallerLoad CallerOf(LoadRow row, IEnumerable<LoadRow> methods)
    {
        (string? user, string? host, _, _) = LoadTreePaths.Split(row.Path);
        var caller = new CallerLoad { User = user, Host = host ?? "*", Load = row.Sum.ToMessage() };
        foreach (LoadRow part in methods.Take(MaxMethods))
        {
            (_, _, string? method, byte[] folder) = LoadTreePaths.Split(part.Path);
            caller.Methods.Add(
                new MethodLoad { Method = method, Prefix = ByteString.CopyFrom(folder), Load = part.Sum.ToMessage() });
        }

        return caller;
    }
}
