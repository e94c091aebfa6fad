using System.Globalization;

namespace Quorate.Diagnostics.Text;

/// <summary>Formats sizes for people: in powers of 1000, with one decimal below 10.</summary>
internal static class ByteSize
{
    private const double Step = 1000;
    private const double Few = 10;

    private static readonly string[] s_units = ["B", "kB", "MB", "GB", "TB", "PB", "EB"];

    public static string Format(long bytes)
    {
        double value = bytes;
        int unit = 0;
        for (; value >= Step && unit < s_units.Length - 1; unit++)
        {
            value /= Step;
        }

        return value.ToString(unit > 0 && value < Few ? "0.0" : "0", CultureInfo.InvariantCulture) + " " + s_units[unit];
    }
}
