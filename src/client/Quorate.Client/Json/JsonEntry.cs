using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Quorate.Client.Json;

/// <summary>A pair whose value is JSON, or its deletion.</summary>
public sealed class JsonEntry<T>(EtcdPair pair, JsonTypeInfo<T> type)
{
    private readonly JsonTypeInfo<T> _type = type ?? throw new ArgumentNullException(nameof(type));
    private Tuple<T?>? _parsed;

    /// <summary>The key, its revisions and the raw value.</summary>
    public EtcdPair Pair { get; } = pair;

    /// <summary>Whether a watch reports that the key was deleted.</summary>
    public bool IsDelete { get; init; }

    /// <summary>The entry before the change, if a watch has <see cref="WatchOptions.WithPrevious"/>.</summary>
    public JsonEntry<T>? Previous { get; init; }

    /// <summary>The value, parsed on first use; the default of its type after a deletion.</summary>
    /// <exception cref="JsonException">The value is not JSON of this type.</exception>
    public T? Value => IsDelete ? default : (_parsed ??= new(Pair.ReadJson(_type))).Item1;
}
