using Google.Protobuf.Collections;

namespace Quorate.Protocol;

/// <summary>Enumerates the repeated fields of messages without the object that their own enumerator allocates.</summary>
internal static class RepeatedItems
{
    /// <summary>Returns the items for a <c>foreach</c>. The field must not change during the loop.</summary>
    public static Enumerator<T> Items<T>(this RepeatedField<T> items) => new(items);

    public struct Enumerator<T>(RepeatedField<T> items)
    {
        private int _index = -1;

        public readonly T Current => items[_index];

        public readonly Enumerator<T> GetEnumerator() => this;

        public bool MoveNext() => ++_index < items.Count;
    }
}
