using Grpc.Core;
using Quorate.Client.Watching;
using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>
/// Checks the progress reports of a cache's watch. etcd before 3.4.25 and 3.5.8 can report a revision before it has sent the
/// changes up to it (spec 02 §7.5), and its proxy reports nothing. With such servers, this class asks the cluster whether the
/// cached range has changed.
/// </summary>
internal sealed class CacheProgressCheck(EtcdClient client, KeyRange range, WatchReader reader, SharedWatchChannel channel)
{
    private bool? _isTrusted;

    /// <summary>
    /// Returns the highest revision at which the cluster's range is known to have the same content as the view.
    /// </summary>
    /// <param name="reported">The revision of the progress report; 0 if the server sends none, like etcd's proxy.</param>
    public async Task<long> ConfirmAsync(CacheView view, long reported, CancellationToken cancellation)
    {
        // A progress report counts only if its revision is later than the one at which the member confirmed this watch. An
        // earlier one may have been made for the other watches of the shared stream, before this watch existed.
        if (reported > channel.ConfirmedAt && (_isTrusted ??= await AskMemberAsync(cancellation).ConfigureAwait(false)) == true)
        {
            return reported;
        }

        // There is no report that can be trusted, so ask the cluster.
        return await FindUnchangedAsync(client, range, view.Revision, view.Pairs.Count, cancellation).ConfigureAwait(false);
    }

    /// <summary>
    /// Returns the cluster's revision if a range has the same content as at an earlier revision. Returns the earlier one if it
    /// differs, or if the cluster does not answer.
    /// </summary>
    /// <param name="count">The number of keys in the range at that revision.</param>
    public static async Task<long> FindUnchangedAsync(EtcdClient client, KeyRange range, long revision, long count,
        CancellationToken cancellation)
    {
        // If no key in the range is newer, nothing was put. If the number of keys is also the same, nothing was deleted.
        var request = new TxnRequest
        {
            Compare =
            {
                new Compare
                {
                    Key = range.Key,
                    RangeEnd = range.End,
                    Target = Compare.Types.CompareTarget.Mod,
                    Result = Compare.Types.CompareResult.Less,
                    ModRevision = revision + 1,
                },
            },
            Success = { new RequestOp { RequestRange = new() { Key = range.Key, RangeEnd = range.End, CountOnly = true } } },
        };
        try
        {
            TxnResponse now = await client.CallAsync(request, EtcdClient.StartTxn, isRead: true, cancellation)
                .ConfigureAwait(false);
            bool isSame = now.Succeeded && now.Responses[0].ResponseRange.Count == count;
            return isSame ? now.Header.Revision : revision;
        }
        catch (EtcdException error) when (error.IsTransient)
        {
            return revision;
        }
    }

    /// <summary>Returns whether this version of etcd sends a progress report only after the changes that it covers.</summary>
    public static bool OrdersProgress(string version) => Version.TryParse(version.Split('-', '+')[0], out Version? parsed)
        && (parsed >= new Version(3, 5, 8) || parsed is { Major: 3, Minor: 4, Build: >= 25 });

    /// <summary>Returns whether the member <see cref="OrdersProgress"/>; null if its version could not be read.</summary>
    private async Task<bool?> AskMemberAsync(CancellationToken cancellation)
    {
        try
        {
            return OrdersProgress(await client.Connection.GetVersionAsync(reader.Endpoint!, cancellation).ConfigureAwait(false));
        }
        catch (RpcException error)
        {
            // The old versions that report progress too early answer a status request from any user. A member that denies the
            // request must therefore run a newer version.
            return error.StatusCode == StatusCode.PermissionDenied ? true : null;
        }
    }
}
