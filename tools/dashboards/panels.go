//lint:file-ignore SA1019 Grafana 10 and 11 read only this schema; its successor needs Grafana 12

package main

import (
	"github.com/grafana/grafana-foundation-sdk/go/cog"
	"github.com/grafana/grafana-foundation-sdk/go/common"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
	"github.com/grafana/grafana-foundation-sdk/go/prometheus"
	"github.com/grafana/grafana-foundation-sdk/go/stat"
	"github.com/grafana/grafana-foundation-sdk/go/timeseries"
)

// series is one line of a panel: a PromQL expression and its legend.
type series struct{ expr, legend string }

// source is the data source that the user selects in the dashboard.
var source = common.DataSourceRef{Type: cog.ToPtr("prometheus"), Uid: cog.ToPtr("${datasource}")}

// Sizes in Grafana's grid, which is 24 wide.
const (
	height = 8
	wide   = 24
	half   = 12
	third  = 8
	small  = 6
)

// graph returns a panel with values over time.
func graph(title, help, unit string, width uint32, lines ...series) *timeseries.PanelBuilder {
	p := timeseries.NewPanelBuilder().Title(title).Description(help).Unit(unit).Datasource(source).
		Span(width).Height(height).LineWidth(2).FillOpacity(8).ShowPoints(common.VisibilityModeNever).
		Legend(common.NewVizLegendOptionsBuilder().DisplayMode(common.LegendDisplayModeList).Placement(common.LegendPlacementBottom).ShowLegend(
			true))
	for i, l := range lines {
		p.WithTarget(query(l, i))
	}
	return p
}

// figure returns a small panel with the current value.
func figure(title, help, unit string, lines ...series) *stat.PanelBuilder {
	p := stat.NewPanelBuilder().Title(title).Description(help).Unit(unit).Datasource(source).Span(small).Height(4)
	for i, l := range lines {
		p.WithTarget(query(l, i))
	}
	return p
}

func query(l series, i int) *prometheus.DataqueryBuilder {
	return prometheus.NewDataqueryBuilder().Expr(l.expr).LegendFormat(l.legend).RefId(string(rune('A' + i)))
}

// board returns a dashboard without panels, with a variable to select the Prometheus.
func board(uid, title, help string) *dashboard.DashboardBuilder {
	return dashboard.NewDashboardBuilder(title).Uid(uid).Description(help).Tags([]string{"tunemesh"}).
		Readonly().Refresh("15s").Time("now-1h", "now").Timezone("browser").
		WithVariable(dashboard.NewDatasourceVariableBuilder("datasource").Label("Prometheus").Type("prometheus"))
}

// choice returns a variable to select one or more values of a label.
func choice(name, label, of string) *dashboard.QueryVariableBuilder {
	return dashboard.NewQueryVariableBuilder(name).Label(label).Datasource(source).
		Query(dashboard.StringOrMap{String: cog.ToPtr("label_values(" + of + ")")}).
		Refresh(dashboard.VariableRefreshOnTimeRangeChanged).Multi(true).IncludeAll(true)
}
