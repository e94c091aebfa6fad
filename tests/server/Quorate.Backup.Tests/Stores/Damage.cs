namespace Quorate.Backup.Tests.Stores;

/// <summary>Damaged copies of a file.</summary>
internal static class Damage
{
    /// <summary>
    /// Returns damaged copies of a file: one per flipped bit, one per truncated length, and one with a byte appended.
    /// </summary>
    public static IEnumerable<byte[]> AllKinds(byte[] whole)
    {
        for (int bit = 0; bit < whole.Length * 8; bit++)
        {
            byte[] flipped = [.. whole];
            flipped[bit / 8] ^= (byte)(1 << (bit % 8));
            yield return flipped;
        }

        for (int length = 0; length < whole.Length; length++)
        {
            yield return whole[..length];
        }

        yield return [.. whole, 0];
    }
}
