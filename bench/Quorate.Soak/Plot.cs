using System.Globalization;
using System.Text;

namespace Quorate.Soak;

/// <summary>Draws the memory of the largest member and the sizes of the database over time.</summary>
internal static class Plot
{
    private const int Width = 800;
    private const int Height = 320;
    private const int Left = 60;
    private const int Bottom = 40;
    private const int Top = 30;

    private static readonly (string Name, string Color, Func<Sample, double> Value)[] s_lines =
    [
        (Sample.Resident, "#c0392b", sample => sample.Largest(Sample.Resident)),
        ("database file", "#2c3e50", sample => sample.DatabaseMiB),
        ("of it in use", "#7f8c8d", sample => sample.InUseMiB),
        (Sample.LiveHeap, "#2980b9", sample => sample.Largest(Sample.LiveHeap)),
    ];

    public static void Write(string path, IReadOnlyList<Sample> samples)
    {
        double most = s_lines.Max(line => samples.Max(line.Value)) * 1.1, end = samples[^1].Minute;
        var text = new StringBuilder();
        text.Append(CultureInfo.InvariantCulture,
            $"<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {Width} {Height}\" font-family=\"sans-serif\" "
            + $"font-size=\"12\">\n");
        text.Append("<rect width=\"100%\" height=\"100%\" fill=\"white\"/>\n");
        for (int mark = 0; mark <= 4; mark++)
        {
            double value = most * mark / 4, minute = end * mark / 4, height = Y(value, most);
            text.Append(CultureInfo.InvariantCulture,
                $"<line x1=\"{Left}\" x2=\"{Width - 10}\" y1=\"{height:0.0}\" y2=\"{height:0.0}\" stroke=\"#ddd\"/>\n"
                + $"<text x=\"{Left - 6}\" y=\"{height + 4:0.0}\" text-anchor=\"end\">{value:0}</text>\n"
                + $"<text x=\"{X(minute, end):0.0}\" y=\"{Height - Bottom + 18}\" text-anchor=\"middle\">{minute:0.#}</text>\n");
        }

        for (int index = 0; index < s_lines.Length && samples.Max(s_lines[index].Value) > 0; index++)
        {
            (string name, string color, Func<Sample, double> value) = s_lines[index];
            string points = string.Join(' ', samples.Select(sample =>
                string.Create(CultureInfo.InvariantCulture, $"{X(sample.Minute, end):0.0},{Y(value(sample), most):0.0}")));
            text.Append(CultureInfo.InvariantCulture,
                $"<polyline fill=\"none\" stroke=\"{color}\" stroke-width=\"2\" points=\"{points}\"/>\n"
                + $"<text x=\"{Left + (index * 160)}\" y=\"18\" fill=\"{color}\">{name}, MiB</text>\n");
        }

        text.Append(CultureInfo.InvariantCulture,
            $"<text x=\"{Width - 10}\" y=\"{Height - 6}\" text-anchor=\"end\">minutes</text>\n</svg>\n");
        File.WriteAllText(path, text.ToString());
    }

    private static double X(double minute, double end) => Left + ((Width - 10 - Left) * minute / end);

    private static double Y(double value, double most) => Height - Bottom - ((Height - Bottom - Top) * value / most);
}
