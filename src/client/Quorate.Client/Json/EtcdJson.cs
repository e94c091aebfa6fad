using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Quorate.Protocol.Text;

namespace Quorate.Client.Json;

/// <summary>
/// Reads and writes values as JSON. These extension methods call the client's virtual methods, so a test that mocks the client
/// sets up those instead.
/// </summary>
public static partial class EtcdJson
{
    /// <summary>Converts a value to JSON in UTF-8, for any method that takes a value.</summary>
    public static EtcdBytes Serialize<T>(T value, JsonTypeInfo<T> type) => JsonSerializer.SerializeToUtf8Bytes(value, type);

    /// <summary>Parses the value of a pair. It may begin with the byte order mark of UTF-8 or UTF-16, as files do.</summary>
    /// <exception cref="JsonException">
    /// The value is not JSON of this type. The message names the key and the position, but quotes nothing of the value.
    /// </exception>
    public static T? ReadJson<T>(this EtcdPair pair, JsonTypeInfo<T> type)
    {
        ArgumentNullException.ThrowIfNull(pair);
        try
        {
            // JSON begins with ASCII. Such a value is parsed in place, and the fields that the type lacks may hold any bytes.
            return pair.Value.Span is [< 0x80, ..] ? JsonSerializer.Deserialize(pair.Value.Span, type)
                : JsonSerializer.Deserialize(FileText.Decode(pair.Value.Span, FileText.StrictUtf8), type);
        }
        catch (Exception error) when (error is JsonException or DecoderFallbackException)
        {
            // The parser's message quotes the value, and its path has the keys of dictionaries. Both may be secret.
            var place = error as JsonException;
            string fault = error is DecoderFallbackException || error.InnerException is JsonException ? "is malformed JSON"
                : $"does not fit the type {typeof(T).Name}";
            string position = place?.LineNumber is null ? ""
                : $"; see its line {place.LineNumber + 1}, near byte {place.BytePositionInLine + 1}";
            throw new JsonException($"the value of {pair.KeyText} at revision {pair.ModRevision} {fault}{position}",
                path: null, place?.LineNumber, place?.BytePositionInLine);
        }
    }

    /// <summary>Reads a key. Returns null if it does not exist.</summary>
    public static async Task<JsonEntry<T>?> GetJsonAsync<T>(this EtcdClient client, EtcdBytes key, JsonTypeInfo<T> type,
        CancellationToken cancellation = default) =>
        await client.GetAsync(key, cancellation).ConfigureAwait(false) is { } pair ? new JsonEntry<T>(pair, type) : null;

    /// <inheritdoc cref="EtcdClient.PutAsync(EtcdBytes, EtcdBytes, long, CancellationToken)"/>
    public static Task<long> PutJsonAsync<T>(this EtcdClient client, EtcdBytes key, T value, JsonTypeInfo<T> type, long lease = 0,
        CancellationToken cancellation = default) => client.PutAsync(key, Serialize(value, type), lease, cancellation);

    /// <summary>Returns each change of a key or a range. An invalid value does not end the watch.</summary>
    /// <inheritdoc cref="EtcdClient.WatchAsync(KeyRange, WatchOptions?, CancellationToken)"/>
    public static async IAsyncEnumerable<JsonEntry<T>> WatchJsonAsync<T>(this EtcdClient client, KeyRange range,
        JsonTypeInfo<T> type, WatchOptions? options = null, [EnumeratorCancellation] CancellationToken cancellation = default)
    {
        await foreach (WatchBatch batch in client.WatchAsync(range, options, cancellation).ConfigureAwait(false))
        {
            foreach (WatchEvent change in batch.Events)
            {
                yield return new JsonEntry<T>(change.Pair, type)
                {
                    IsDelete = change.IsDelete,
                    Previous = change.Previous is { } previous ? new JsonEntry<T>(previous, type) : null,
                };
            }
        }
    }
}
