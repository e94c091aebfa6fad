using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>
/// Checks the progress reports of a cache's watch. etcd before 3.4.25 and 3.5.8 can report a revision before it has sent the
/// changes up to it (spec 02 §7.5), and its proxy reports nothing. The cache then asks the cluster whether its range has changed.
/// </summary>
internal sealed class CacheProgress(EtcdClient client, KeyRange range, WatchReader reader)
{
    private bool? _isTrusted;

    /// <summary>Returns the highest revision at which the range is known to be as in the view.</summary>
    /// <param name="reported">The revision of the report; 0 if the stream gets none.</param>
    public async Task<long> ConfirmAsync(CacheView view, long reported, CancellationToken cancellation)
    {
        // A report that is not newer than the watch may have been made before it, for the other watches of its stream.
        if (reported > reader.ConfirmedAt && (_isTrusted ??= await AskMemberAsync(cancellation).ConfigureAwait(false)) == true)
        {
            return reported;
        }

        // If no key is newer than the view, nothing was put. If the number of keys is also the same, nothing was deleted.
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
                    ModRevision = view.Revision + 1,
                },
            },
            Success = { new RequestOp { RequestRange = new() { Key = range.Key, RangeEnd = range.End, CountOnly = true } } },
        };
        try
        {
            TxnResponse now = await client.CallAsync(request, EtcdClient.StartTxn, isRead: true, cancellation)
                .ConfigureAwait(false);
            bool isSame = now.Succeeded && now.Responses[0].ResponseRange.Count == view.Pairs.Count;
            return isSame ? now.Header.Revision : view.Revision;
        }
        catch (EtcdException error) when (error.IsTransient)
        {
            return view.Revision;
        }
    }

    /// <summary>Returns whether the member's version sends its reports in order; null if it does not tell its version.</summary>
    private async Task<bool?> AskMemberAsync(CancellationToken cancellation)
    {
        try
        {
            string text = await client.Connection.GetVersionAsync(reader.Endpoint!, cancellation).ConfigureAwait(false);
            return Version.TryParse(text.Split('-', '+')[0], out Version? version)
                && (version >= new Version(3, 5, 8) || version is { Major: 3, Minor: 4, Build: >= 25 });
        }
        catch (RpcException error)
        {
            // The old versions tell their status to everybody.
            return error.StatusCode == StatusCode.PermissionDenied ? true : null;
        }
    }
}
