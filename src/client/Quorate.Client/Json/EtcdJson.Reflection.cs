using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Quorate.Client.Json;

// The overloads for programs that are not trimmed. Their low priority keeps the argument null or default from being ambiguous.
public static partial class EtcdJson
{
    internal const string NeedsReflection =
        "JSON serialization may need reflection. Pass a JsonTypeInfo from a source-generated JsonSerializerContext instead.";

    private static readonly JsonSerializerOptions s_defaults = new() { PropertyNameCaseInsensitive = true };

    /// <summary>Converts a value to JSON in UTF-8, for any method that takes a value.</summary>
    /// <param name="json">Null for the defaults of .NET, except that the case of names is ignored when reading.</param>
    [RequiresUnreferencedCode(NeedsReflection), RequiresDynamicCode(NeedsReflection)]
    [OverloadResolutionPriority(-1)]
    public static EtcdBytes Serialize<T>(T value, JsonSerializerOptions? json = null) => Serialize(value, TypeOf<T>(json));

    /// <inheritdoc cref="ReadJson{T}(EtcdPair, JsonTypeInfo{T})"/>
    [RequiresUnreferencedCode(NeedsReflection), RequiresDynamicCode(NeedsReflection)]
    [OverloadResolutionPriority(-1)]
    public static T? ReadJson<T>(this EtcdPair pair, JsonSerializerOptions? json = null) => pair.ReadJson(TypeOf<T>(json));

    /// <summary>Reads a key. Returns null if it does not exist.</summary>
    [RequiresUnreferencedCode(NeedsReflection), RequiresDynamicCode(NeedsReflection)]
    [OverloadResolutionPriority(-1)]
    public static Task<JsonEntry<T>?> GetJsonAsync<T>(this EtcdClient client, EtcdBytes key, JsonSerializerOptions? json = null,
        CancellationToken cancellation = default) => client.GetJsonAsync(key, TypeOf<T>(json), cancellation);

    /// <summary>Reads a key. Returns null if it does not exist.</summary>
    [RequiresUnreferencedCode(NeedsReflection), RequiresDynamicCode(NeedsReflection)]
    [OverloadResolutionPriority(-1)]
    public static Task<JsonEntry<T>?> GetJsonAsync<T>(this EtcdClient client, EtcdBytes key, CancellationToken cancellation) =>
        client.GetJsonAsync(key, TypeOf<T>(null), cancellation);

    /// <inheritdoc cref="EtcdClient.PutAsync(EtcdBytes, EtcdBytes, long, CancellationToken)"/>
    [RequiresUnreferencedCode(NeedsReflection), RequiresDynamicCode(NeedsReflection)]
    [OverloadResolutionPriority(-1)]
    public static Task<long> PutJsonAsync<T>(this EtcdClient client, EtcdBytes key, T value, JsonSerializerOptions? json = null,
        long lease = 0, CancellationToken cancellation = default) =>
        client.PutJsonAsync(key, value, TypeOf<T>(json), lease, cancellation);

    /// <inheritdoc cref="WatchJsonAsync{T}(EtcdClient, KeyRange, JsonTypeInfo{T}, WatchOptions?, CancellationToken)"/>
    [RequiresUnreferencedCode(NeedsReflection), RequiresDynamicCode(NeedsReflection)]
    [OverloadResolutionPriority(-1)]
    public static IAsyncEnumerable<JsonEntry<T>> WatchJsonAsync<T>(this EtcdClient client, KeyRange range,
        JsonSerializerOptions? json = null, WatchOptions? options = null, CancellationToken cancellation = default) =>
        client.WatchJsonAsync(range, TypeOf<T>(json), options, cancellation);

    [RequiresUnreferencedCode(NeedsReflection), RequiresDynamicCode(NeedsReflection)]
    internal static JsonTypeInfo<T> TypeOf<T>(JsonSerializerOptions? json)
    {
        json ??= s_defaults;
        json.MakeReadOnly(populateMissingResolver: true);
        return json.GetTypeInfo<T>();
    }
}
