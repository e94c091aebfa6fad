using Google.Protobuf;
using Quorate.Admin.Plans;
using Quorate.Client;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Etcdctl.Commands;

/// <summary>
/// Lists the keys and subfolders of a folder at one revision, as the console does. The API has no folders, so when a page of keys
/// ends within a subfolder, the next request starts behind that subfolder.
/// </summary>
/// <param name="range">Makes a Range call.</param>
internal sealed class FolderReader(Func<RangeRequest, Task<RangeResponse>> range, ByteString prefix, ByteString separator)
{
    // Pages are small among large subfolders, whose keys are read in vain. They grow among plain keys.
    private const int MinPageKeys = 100;
    private const int MaxPageKeys = 10_000;

    /// <summary>The header of the first response, with the revision that is listed.</summary>
    public ResponseHeader Header { get; private set; } = new();

    /// <summary>A subfolder ends with the separator, and unlike a key, has the version 0.</summary>
    public static bool IsFolder(KeyValue entry) => entry.Version == 0;

    /// <summary>Returns the entries in their order, a page at a time and without values.</summary>
    /// <param name="revision">0 for the latest one.</param>
    public async IAsyncEnumerable<List<KeyValue>> ReadAsync(long revision)
    {
        var all = KeyRange.Prefix(EtcdBytes.Of(prefix));
        var request = new RangeRequest
        {
            Key = all.Key,
            RangeEnd = all.End,
            Revision = revision,
            KeysOnly = true,
            Limit = MinPageKeys,
        };
        var pages = new NarrowingRange(request, prefix.Length);
        while (true)
        {
            RangeResponse page = await range(request).ConfigureAwait(false);
            Header = page.Header;
            Header.Revision = request.Revision = request.Revision > 0 ? request.Revision : Header.Revision;
            List<KeyValue> entries = [.. page.Kvs.Select(ToEntry).DistinctBy(entry => entry.Key)];
            yield return entries;
            ByteString? next = entries is [.., var last] ? Behind(last) : request.Key;
            if (next is null || !pages.Advance(page, next))
            {
                yield break;
            }

            request.Limit = page.More ? Math.Clamp(2 * entries.Count, MinPageKeys, MaxPageKeys) : request.Limit;
        }
    }

    /// <summary>Separators at the beginning belong to the first name, so that the top folder of /a/b is /a/.</summary>
    private KeyValue ToEntry(KeyValue pair)
    {
        ReadOnlySpan<byte> key = pair.Key.Span;
        int start = prefix.Length;
        while (key[start..].StartsWith(separator.Span))
        {
            start += separator.Length;
        }

        int length = key[start..].IndexOf(separator.Span);
        return length < 0 ? pair : new KeyValue { Key = ByteString.CopyFrom(key[..(start + length + separator.Length)]) };
    }

    /// <summary>The first key that can follow an entry within the prefix; null if none can.</summary>
    private ByteString? Behind(KeyValue entry)
    {
        if (!IsFolder(entry))
        {
            return ByteString.CopyFrom([.. entry.Key.Span, 0]);
        }

        bool isLast = !entry.Key.Span[prefix.Length..].ContainsAnyExcept((byte)0xff);
        return isLast ? null : KeyRange.Prefix(EtcdBytes.Of(entry.Key)).End;
    }
}
