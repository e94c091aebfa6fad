using System.Globalization;

namespace Quorate.Diagnostics.Text;

/// <summary>Formats sizes for people: in powers of 1000, with one decimal below 10 (spec 07 §6.3).</summary>
internal static class ByteSize
{
    private const double Step = 1000;
    private const double Few = 10;

    private static readonly string[] s_units = ["B", "kB", "MB", "GB", "TB", "PB", "EB"];

    public static string Format(long bytes)
    {
        int unit = 0;
        double divisor = 1;
        for (; bytes / divisor >= Step; unit++)
        {
            divisor *= Step;
        }

        // Like etcd, round twice: here to one decimal, and below, if no decimal is shown, to a whole number with halves going to
        // the even one.
        double value = Math.Floor((bytes / divisor * 10) + 0.5) / 10;
        return unit > 0 && value < Few
            ? string.Create(CultureInfo.InvariantCulture, $"{value:0.0} {s_units[unit]}")
            : string.Create(CultureInfo.InvariantCulture, $"{Math.Round(value, MidpointRounding.ToEven):0} {s_units[unit]}");
    }
}
