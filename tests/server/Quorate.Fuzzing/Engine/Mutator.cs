using System.Buffers.Binary;

namespace Quorate.Fuzzing.Engine;

/// <summary>Derives a new input from existing ones by random mutations.</summary>
internal sealed class Mutator(Random random, IReadOnlyList<byte[]> words)
{
    private const int MaxLength = 64 * 1024;

    private static readonly long[] s_edges =
    [
        0, 1, -1, 7, 8, 16, 127, 128, 255, 256, 512, 1023, 1024, 4096, 32767, 32768, 65535, 65536, int.MaxValue, int.MinValue,
        uint.MaxValue, long.MaxValue, long.MinValue, 1L << 40, 1L << 56,
    ];

    public byte[] Change(byte[] input, byte[] other)
    {
        var bytes = new List<byte>(input);
        for (int times = 1 << random.Next(4); times > 0; times--)
        {
            Change(bytes, other);
        }

        return bytes.Count > MaxLength ? [.. bytes.Take(MaxLength)] : [.. bytes];
    }

    private void Change(List<byte> bytes, byte[] other)
    {
        int at = random.Next(bytes.Count + 1);
        int length = Math.Min(1 << random.Next(9), bytes.Count - at);
        switch (random.Next(bytes.Count == 0 ? 3 : 10))
        {
            case 0:
                bytes.InsertRange(at, other.Skip(random.Next(other.Length + 1)).Take(1 << random.Next(10)));
                break;
            case 1:
                bytes.InsertRange(at, Enumerable.Repeat((byte)random.Next(256), random.Next(1, 20)));
                break;
            case 2 when words.Count > 0:
                bytes.InsertRange(at, words[random.Next(words.Count)]);
                break;
            case 3 when at < bytes.Count:
                bytes.RemoveRange(at, length);
                break;
            case 4 when at < bytes.Count:
                bytes.InsertRange(at, bytes.GetRange(at, length));
                break;
            case 5 when random.Next(20) == 0:
                bytes.RemoveRange(at, bytes.Count - at);
                break;
            case 6:
                SetNumber(bytes, at);
                break;
            case 7 when at < bytes.Count:
                bytes[at] += (byte)random.Next(-4, 5);
                break;
            case 8 when at < bytes.Count:
                bytes[at] = (byte)random.Next(256);
                break;
            default:
                if (at < bytes.Count)
                {
                    bytes[at] ^= (byte)(1 << random.Next(8));
                }

                break;
        }
    }

    private void SetNumber(List<byte> bytes, int at)
    {
        Span<byte> number = stackalloc byte[8];
        long value = s_edges[random.Next(s_edges.Length)];
        if (random.Next(2) == 0)
        {
            BinaryPrimitives.WriteInt64LittleEndian(number, value);
        }
        else
        {
            BinaryPrimitives.WriteInt64BigEndian(number, value);
        }

        int width = 1 << random.Next(4);
        foreach (byte next in BitConverter.IsLittleEndian && value >= 0 ? number[..width] : number[^width..])
        {
            if (at < bytes.Count)
            {
                bytes[at++] = next;
            }
        }
    }
}
